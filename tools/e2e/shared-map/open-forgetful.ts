/** Opens a map without a merge in a `World`. It keeps only two tombstones, so that a short history already drops some. */
import type { LastWriteMap } from '@engram/gossip';
import { partsOf } from '@engram/kernel/internal/node';
import { LastWriteRecords } from '../../../packages/gossip/src/core/last-write/last-write-records.js';
import { stampMsOf } from '../../../packages/gossip/src/core/last-write/write-text.js';
import { LastWriteHandle } from '../../../packages/gossip/src/node/last-write-handle.js';
import type { LinkListener } from '../../../packages/gossip/src/node/link.js';
import { lastWriteContent } from '../../../packages/gossip/src/node/map-file-content.js';
import { MapFile } from '../../../packages/gossip/src/node/map-file.js';
import { SwimLink } from '../../../packages/gossip/src/node/swim-link.js';
import type { World } from './world.js';

export interface ForgetfulMap {
  readonly map: LastWriteMap<number>;
  /** The reasons of `peer-reported`, including those of the opening. */
  readonly reports: readonly string[];
  /** Its records, without the heartbeats. */
  readonly content: () => string;
  /** How far its latest write is ahead of the time of the map. */
  readonly stampsAheadMs: () => number;
  /** How far the time of the map is ahead of the true one. */
  readonly timeAheadMs: () => number;
}

/** Stands for a port of the map's own, which a simulated host lacks: the peers are listed, and it compares with each. */
class ListedLink extends SwimLink {
  override readonly listsOthers = false as true;

  override start(listener: LinkListener): void {
    super.start({ ...listener, peersChanged: ({ peers }) => listener.peersChanged({ peers, compared: peers }) });
  }
}

/** Starts again while the opening rejects because of the network, as a supervisor would. */
export async function openForgetful(
  world: World,
  index: number,
  options: { readonly overSwim: boolean; readonly hasDirectory: boolean },
): Promise<ForgetfulMap> {
  const { swim, host: given } = world.optionsOf(index);
  const host = partsOf(given);
  const records = new LastWriteRecords(world.random.uint32().toString(36).padStart(10, '0'), 2);
  const content = lastWriteContent(records, host);
  const file = options.hasDirectory ? await world.settle(MapFile.open('data', 'map', content, host)) : undefined;
  const link = new (options.overSwim ? SwimLink : ListedLink)('map', swim!, host);
  const map = new LastWriteHandle<number>({ host, records, link, file, timing: {} });
  const reports: string[] = [];
  map.on('peer-reported', ({ reason }) => reports.push(reason));
  try {
    await world.settle(map.start(undefined));
  } catch (error) {
    if ((error as { code?: string }).code !== 'unavailable') throw error;
    world.crash(index);
    return openForgetful(world, index, options);
  }
  const compared = () => [...records.all()].filter(([tree]) => tree !== 'owners');
  const lines = () => compared().map(([tree, key]) => `${tree} ${key} ${records.textOf(tree, key)}`);
  const stamps = () => [...records.keysOf('writes')].map((key) => stampMsOf(records.textOf('writes', key)!));
  return {
    map,
    reports,
    content: () => lines().sort().join('\n'),
    stampsAheadMs: () => Math.max(...stamps()) - records.nowMs,
    timeAheadMs: () => records.nowMs - (host.wallClockMs() - world.machines[index]!.clockAheadMs),
  };
}
