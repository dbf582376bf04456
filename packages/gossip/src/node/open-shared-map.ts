import { checkOptions, describeValue, OptionsError } from '@engram/kernel';
import { checkSignal, partsOf, type MapDisk } from '@engram/kernel/internal/node';
import { unlessAborted } from '@engram/kernel/node';
import { MapRecords } from '../core/map-records.js';
import { GossipMap } from './gossip-map.js';
import { HttpLink } from './http-link.js';
import type { Link } from './link.js';
import { MapFile } from './map-file.js';
import type { LiveMap, SharedMapOptions } from './shared-map.js';
import { SwimLink } from './swim-link.js';
import { codecOf, isDataType, type DataType, type Merge, type Mergeable } from './value-codec.js';

/**
 * A class of mergeable values. `ObservedSet<string>` passes its argument only to the constructor, so `Value` is inferred from
 * that alone: the index stops the inference from `empty`, and the union admits a constructor that is private.
 *
 * @inline
 */
type ClassOf<Value> = DataType<[Value, never][Value extends Mergeable<Value> ? 0 : 1]> &
  (DataType<unknown> | (abstract new (...parts: never) => Value));

/**
 * Opens a map that is kept equal in several processes, with values of a class such as `Counter` of `@engram/conflict`.
 * Resolves when it has the content of the peers that it can reach, when they have sent no further key for 2 s, or after 30 s.
 *
 * @throws EngramError `invalid_options`, `address_in_use`, `data_directory_locked`, `store_damaged`
 */
export function openSharedMap<Value = never>(
  type: ClassOf<Value>,
  options?: SharedMapOptions,
): Promise<LiveMap<Value, never>>;
/** Opens a map whose values are made by an object with `empty` and `from`. */
export function openSharedMap<Value extends Mergeable<Value>>(
  type: DataType<Value>,
  options?: SharedMapOptions,
): Promise<LiveMap<Value, never>>;
/**
 * Opens a map that is kept equal in several processes. Values are JSON, and may be or contain a `Uint8Array`.
 * Resolves when it has the content of the peers that it can reach, when they have sent no further key for 2 s, or after 30 s.
 *
 * @param merge Makes one value of two. It must give the same result whatever the order and the number of merges: check it
 *   with `mergeLaws` of `@engram/conflict`.
 * @throws EngramError `invalid_options`, `address_in_use`, `data_directory_locked`, `store_damaged`
 */
export function openSharedMap<Value>(
  merge: (present: Value, other: Value) => Value,
  options?: SharedMapOptions,
): Promise<LiveMap<Value>>;
export async function openSharedMap<Value>(
  type: Merge<Value> | DataType<Value>,
  options: SharedMapOptions = {},
): Promise<LiveMap<Value>> {
  const codec = codecOf(type);
  checkOptions<SharedMapOptions>('openSharedMap', options, {
    name: true,
    listen: true,
    peers: true,
    key: true,
    keyring: true,
    allowUnauthenticated: true,
    swim: true,
    directory: true,
    saveDeltas: true,
    collectDeletes: true,
    signal: true,
    host: true,
    intervalMs: true,
    quietMaxMs: true,
    answerMs: true,
    messageBytesMax: true,
  });
  const {
    name = 'map',
    listen,
    peers,
    key,
    keyring,
    allowUnauthenticated,
    swim,
    directory,
    saveDeltas = false,
    collectDeletes = false,
    signal,
    host: given,
    ...timing
  } = options;
  const host = partsOf<{ mapDisk: MapDisk }>(given ?? swim?.host);
  if (typeof name !== 'string') throw new OptionsError('name', `must be a text, not ${describeValue(name)}`);
  for (const [option, value] of Object.entries({ listen, peers, key, keyring, allowUnauthenticated }))
    if (swim !== undefined && value !== undefined)
      throw new OptionsError(option, 'cannot be combined with swim, whose port, members and keyring the map uses');
  if (host.mapDisk !== undefined && swim === undefined)
    throw new OptionsError('swim', 'is needed on a simulated host, which has no HTTP');
  for (const [option, value] of Object.entries({ saveDeltas, collectDeletes }))
    if (typeof value !== 'boolean')
      throw new OptionsError(option, `must be true or false, not ${describeValue(value)}`);
  checkSignal(signal);
  signal?.throwIfAborted();

  const origin = Buffer.from(host.newRandom().bytes(8)).readBigUInt64BE().toString(36);
  const records = new MapRecords(codec, { origin, collectDeletes });
  await unlessAborted(Promise.resolve(swim?.joined?.()), signal);
  const file =
    directory === undefined
      ? undefined
      : await MapFile.open(directory, name, records, host, saveDeltas || collectDeletes);
  let link: Link | undefined;
  try {
    link = swim === undefined ? await HttpLink.open(name, options) : new SwimLink(name, swim, host);
    const map = new GossipMap({
      host,
      origin,
      records,
      link,
      file,
      timing,
      empty: isDataType(type) ? type.empty() : undefined,
    });
    await map.start((swim ?? listen ?? peers) !== undefined, signal);
    return map;
  } catch (error) {
    await Promise.all([link?.close(), file?.close()]);
    throw error;
  }
}
