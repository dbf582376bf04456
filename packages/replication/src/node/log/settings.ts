import { resolve } from 'node:path';
import { OptionsError, type Clock, type NodeId, type Random } from '@engram/kernel';
import {
  checkOptions,
  describeValue,
  formatAddress,
  isLoopback,
  isNodeId,
  isUnspecified,
  parseAddress,
  type Address,
  type VersionRange,
} from '@engram/kernel/internal/core';
import { addressOption, emitWarning, keyringOf, partsOf, type Keyring } from '@engram/kernel/internal/node';
import { isPlainObject } from '@engram/kernel/internal/realms';
import type { ServiceHost } from '@engram/kernel/node';
import type { ReplicationOptions } from '../../core/index.js';
import { logVersions } from '../../core/log/call-messages.js';
import { entryLimit, type EntryLimit } from '../../core/log/entry-limits.js';
import { ReplicaSet } from '../../core/log/replica-set.js';
import { replicasMax } from '../../core/shipping/partition-assignment.js';
import { nodeFileSystem, type LogFileSystem } from '../file-system.js';
import type { WalOptions } from '../write-ahead-log.js';
import type { SnapshotSource } from './durable-log.js';
import { machineSockets, type Sockets } from './sockets.js';

/** Options of `openLog`. */
export interface DurableLogOptions {
  /** The directory of this replica. It is created if it is missing, and locked while the log is open. */
  readonly directory: string;
  /** The `host:port` of 2 to 15 replicas by their names, including this one. The addresses may change, but the names may not. A log that had none can get them. */
  readonly peers?: Readonly<Record<string, string>> | undefined;
  /** Which of the `peers` this replica is. */
  readonly name?: string | undefined;
  /**
   * The name of the first primary, the same on all replicas. It has no effect once the log exists.
   * @default the name that sorts first
   */
  readonly primary?: string | undefined;
  /**
   * Whether this replica promotes itself when a majority has lost the primary, and hands over when it closes as the primary.
   * @default false
   */
  readonly autoPromote?: boolean | undefined;
  /** 32 random bytes in base64, with which the replicas authenticate and encrypt. Any address beyond loopback needs it. */
  readonly key?: string | undefined;
  /** In place of `key`, to rotate it while the log is open. */
  readonly keyring?: Keyring | undefined;
  /** The `host:port` to listen on, such as `0.0.0.0:7950` in a container. @default this replica's address */
  readonly listen?: string | undefined;
  /** Supplies the content of your own store to a replica that calls `fetchSnapshot`. */
  readonly snapshot?: SnapshotSource | undefined;
  /** Aborts the opening. It has no effect once the log is open. */
  readonly signal?: AbortSignal | undefined;
  /** The machine to run on. `simulateService` of `@engram/netsim` passes a simulated one. @default the real one */
  readonly host?: ServiceHost | undefined;
}

export type WarningCode =
  'ENGRAM_LOG_HANDLER_FAILED' | 'ENGRAM_LOG_CLAIM_LOST' | 'ENGRAM_LOG_CONSUMER_STUCK' | 'ENGRAM_LOG_REPLICA_REFUSED';

export interface LogSettings {
  readonly directory: string;
  readonly id: NodeId;
  readonly founder: NodeId;
  readonly replicas: ReplicaSet;
  readonly addresses: ReadonlyMap<NodeId, string>;
  readonly listen: string | undefined;
  readonly autoPromote: boolean;
  readonly snapshot: SnapshotSource | undefined;
  readonly clock: Clock;
  /** Its timers keep the process alive. */
  readonly foregroundClock: Clock;
  readonly random: Random;
  readonly files: LogFileSystem;
  readonly sockets: Sockets;
  readonly warn: (code: WarningCode, message: string) => void;
  /** No option sets these two. Simulations change them, to stand for other releases. */
  readonly versions: VersionRange;
  readonly entryLimit: EntryLimit;
  /** Simulations shrink these, so that a few entries fill segments and caches. */
  readonly tuning: {
    readonly wal?: Partial<WalOptions>;
    readonly shipping: ReplicationOptions;
    readonly tailBytes: number;
  };
}

type Membership = Pick<LogSettings, 'id' | 'founder' | 'replicas' | 'addresses' | 'listen'>;

export function settingsOf(options: DurableLogOptions): LogSettings {
  const known = {
    directory: true,
    peers: true,
    name: true,
    primary: true,
    autoPromote: true,
    key: true,
    keyring: true,
    listen: true,
    snapshot: true,
    signal: true,
    host: true,
  };
  checkOptions('openLog', options, known);
  const { directory, snapshot } = options;
  if (snapshot !== undefined && typeof snapshot !== 'function')
    throw new OptionsError(
      'snapshot',
      `must be a function that returns { position, bytes }, not ${describeValue(snapshot)}`,
    );
  if (typeof directory !== 'string' || directory === '')
    throw new OptionsError('directory', `must name a directory, not ${describeValue(directory)}`);
  const { autoPromote = false } = options;
  if (typeof autoPromote !== 'boolean')
    throw new OptionsError('autoPromote', `must be true or false, not ${describeValue(autoPromote)}`);
  const { clock, backgroundClock, newRandom, files, listen, connect } = partsOf<Sockets & { files: LogFileSystem }>(
    options.host,
  );
  const isAlone = options.peers === undefined;
  const membership = isAlone ? alone(options) : replicated(options);
  const keyring = keyringOf(options);
  if (!keyring) checkIsLocal(membership);
  const heartbeatMs = isAlone ? 1_000 : 200;
  return {
    ...membership,
    directory: files ? directory : resolve(directory),
    autoPromote: autoPromote && !isAlone,
    snapshot,
    clock: backgroundClock,
    foregroundClock: clock,
    random: newRandom(),
    files: files ?? nodeFileSystem,
    sockets: listen && connect ? { listen, connect } : machineSockets(keyring),
    warn: (code, message) => emitWarning(message, { code }),
    versions: logVersions,
    entryLimit,
    tuning: { shipping: { heartbeatMs, reconnectMaxMs: 500, batchEntries: 1_024 }, tailBytes: 4 * 1024 * 1024 },
  };
}

function alone(options: DurableLogOptions): Membership {
  for (const name of ['name', 'primary', 'key', 'keyring', 'listen'] as const)
    if (options[name] !== undefined) throw new OptionsError(name, 'needs the option peers');
  const id = 'alone' as NodeId;
  return { id, founder: id, replicas: new ReplicaSet([id]), addresses: new Map(), listen: undefined };
}

function replicated(options: DurableLogOptions): Membership {
  const { peers } = options;
  const given = isPlainObject(peers) ? Object.entries(peers) : [];
  if (given.length < 2 || given.length > replicasMax)
    throw new OptionsError('peers', `must have 2 to ${replicasMax} addresses by name, like { a: '10.0.0.1:7950', … }`);
  const addresses = new Map<NodeId, string>();
  for (const [id, text] of given) {
    if (!isNodeId(id))
      throw new OptionsError('peers', `has the name ${describeValue(id)}; use 1 to 64 of A-Z a-z 0-9 . _ -`);
    const peer = addressWithPort(`peers.${id}`, text);
    const address = formatAddress(peer);
    if (isUnspecified(peer.host) || [...addresses.values()].includes(address))
      throw new OptionsError(`peers.${id}`, `must be an address that reaches only this replica, not ${address}`);
    addresses.set(id, address);
  }
  const replicas = new ReplicaSet([...addresses.keys()]);
  const member = (name: string, id: unknown): NodeId => {
    if (addresses.has(id as NodeId)) return id as NodeId;
    throw new OptionsError(name, `must be one of ${replicas.ids.join(', ')}, not ${describeValue(id)}`);
  };
  const id = member('name', options.name);
  const listen = formatAddress(addressWithPort('listen', options.listen ?? addresses.get(id)));
  return { id, founder: member('primary', options.primary ?? replicas.ids[0]), replicas, addresses, listen };
}

/** The other replicas could not know a port that the system chooses. */
function addressWithPort(option: string, value: unknown): Address {
  const address = addressOption(option, value);
  if (address.port > 0) return address;
  throw new OptionsError(option, `must be host:port with a port from 1 on, not ${describeValue(value)}`);
}

function checkIsLocal({ addresses, listen }: Membership): void {
  const advice = '`openssl rand -base64 32` makes one';
  const exposed = [...addresses.values(), listen].find((one) => one && !isLoopback(parseAddress(one)!.host));
  if (exposed) throw new OptionsError('key', `is needed, because ${exposed} is beyond loopback; ${advice}`);
}
