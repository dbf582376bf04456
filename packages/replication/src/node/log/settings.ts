import { resolve } from 'node:path';
import {
  checkOptions,
  describeValue,
  isLoopback,
  isNodeId,
  isUnspecified,
  OptionsError,
  parseAddress,
  type Clock,
  type NodeId,
  type Random,
} from '@engram/kernel';
import { keyringOf, partsOf, type Keyring } from '@engram/kernel/internal/node';
import { isPlainObject } from '@engram/kernel/internal/realms';
import type { ServiceHost } from '@engram/kernel/node';
import type { ReplicationOptions } from '../../core/index.js';
import { ReplicaSet } from '../../core/log/replica-set.js';
import { replicasMax } from '../../core/shipping/partition-assignment.js';
import { nodeFileSystem, type LogFileSystem } from '../file-system.js';
import type { WalOptions } from '../write-ahead-log.js';
import { machineSockets, type Sockets } from './sockets.js';

/** Options of `openLog`. */
export interface DurableLogOptions {
  /** The directory of this replica. It is created if it is missing, and locked while the log is open. */
  readonly directory: string;
  /** The `host:port` of 2 to 15 replicas by their ids, including this one. The addresses may change, but the ids may not. */
  readonly replicas?: Readonly<Record<string, string>> | undefined;
  /** Which of the `replicas` this one is. */
  readonly id?: string | undefined;
  /**
   * The id of the first primary, the same on all replicas. It has no effect once the log exists.
   * @default the id that sorts first
   */
  readonly primary?: string | undefined;
  /** 32 random bytes in base64, with which the replicas authenticate and encrypt. Any address beyond loopback needs it. */
  readonly key?: string | undefined;
  /** In place of `key`, to rotate it while the log is open. */
  readonly keyring?: Keyring | undefined;
  /** The `host:port` to listen on, such as `0.0.0.0:7950` in a container. @default this replica's address */
  readonly listen?: string | undefined;
  /** The machine to run on. `simulateService` of `@engram/netsim` passes a simulated one. @default the real one */
  readonly host?: ServiceHost | undefined;
}

export interface LogSettings {
  readonly directory: string;
  readonly id: NodeId;
  readonly founder: NodeId;
  readonly replicas: ReplicaSet;
  readonly addresses: ReadonlyMap<NodeId, string>;
  readonly listen: string | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly files: LogFileSystem;
  readonly sockets: Sockets;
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
    replicas: true,
    id: true,
    primary: true,
    key: true,
    keyring: true,
    listen: true,
    host: true,
  };
  checkOptions('openLog', options, known);
  const { directory } = options;
  if (typeof directory !== 'string' || directory === '')
    throw new OptionsError('directory', `must name a directory, not ${describeValue(directory)}`);
  const { backgroundClock, newRandom, files, listen, connect } = partsOf<Sockets & { files: LogFileSystem }>(
    options.host,
  );
  const membership = options.replicas === undefined ? alone(options) : replicated(options);
  const keyring = keyringOf(options);
  if (!keyring) checkIsLocal(membership);
  const heartbeatMs = options.replicas === undefined ? 1_000 : 200;
  return {
    ...membership,
    directory: files ? directory : resolve(directory),
    clock: backgroundClock,
    random: newRandom(),
    files: files ?? nodeFileSystem,
    sockets: listen && connect ? { listen, connect } : machineSockets(keyring),
    tuning: { shipping: { heartbeatMs, reconnectMaxMs: 500, batchEntries: 1_024 }, tailBytes: 4 * 1024 * 1024 },
  };
}

function alone(options: DurableLogOptions): Membership {
  for (const name of ['id', 'primary', 'key', 'keyring', 'listen'] as const)
    if (options[name] !== undefined) throw new OptionsError(name, 'needs the option replicas');
  const id = 'alone' as NodeId;
  return { id, founder: id, replicas: new ReplicaSet([id]), addresses: new Map(), listen: undefined };
}

function replicated(options: DurableLogOptions): Membership {
  const given = isPlainObject(options.replicas) ? Object.entries(options.replicas) : [];
  if (given.length < 2 || given.length > replicasMax)
    throw new OptionsError('replicas', `must have 2 to ${replicasMax} addresses by id, like { a: '10.0.0.1:7950', … }`);
  const addresses = new Map<NodeId, string>();
  for (const [id, address] of given) {
    if (!isNodeId(id))
      throw new OptionsError('replicas', `has the id ${describeValue(id)}; use 1 to 64 of A-Z a-z 0-9 . _ -`);
    if (isUnspecified(hostOf(`replicas.${id}`, address)) || [...addresses.values()].includes(address))
      throw new OptionsError(`replicas.${id}`, `must be an address that reaches only this replica, not ${address}`);
    addresses.set(id, address);
  }
  const replicas = new ReplicaSet([...addresses.keys()]);
  const member = (name: string, id: unknown): NodeId => {
    if (addresses.has(id as NodeId)) return id as NodeId;
    throw new OptionsError(name, `must be one of ${replicas.ids.join(', ')}, not ${describeValue(id)}`);
  };
  const id = member('id', options.id);
  const listen = options.listen ?? addresses.get(id);
  hostOf('listen', listen);
  return { id, founder: member('primary', options.primary ?? replicas.ids[0]), replicas, addresses, listen };
}

function hostOf(option: string, address: unknown): string {
  const parsed = typeof address === 'string' ? parseAddress(address) : undefined;
  if (parsed?.port) return parsed.host;
  throw new OptionsError(option, `must be host:port with a port from 1 on, not ${describeValue(address)}`);
}

function checkIsLocal({ addresses, listen }: Membership): void {
  const advice = '`openssl rand -base64 32` makes one';
  const exposed = [...addresses.values(), listen].find((one) => one && !isLoopback(parseAddress(one)!.host));
  if (exposed) throw new OptionsError('key', `is needed, because ${exposed} is beyond loopback; ${advice}`);
}
