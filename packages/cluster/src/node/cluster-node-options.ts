import type { DiscoverySource } from '@engram/discovery';
import {
  checkOptions,
  describeValue,
  isWellFormed,
  OptionsError,
  parseClusterId,
  parseNodeId,
  type Log,
  type SpaceId,
} from '@engram/kernel';
import type { Keyring } from '@engram/kernel/internal/node';
import type { ServiceHost } from '@engram/kernel/node';
import { followersMax, labelLengthMax, partitionOf } from '@engram/placement';
import { cachedPartitions } from './storage/cached-partitions.js';
import { ackLevels, type AckLevel } from '@engram/replication/core';
import type { SwimPreset } from '@engram/swim';
import { checkKeys, isKeyring, type ClusterKeyring } from './membership/cluster-keyring.js';
import { defaultStoreBytes, type MemoryLimits } from './store/default-bound.js';

/** Options of `startClusterNode`. Only `id` and `dataDirectory` are required. */
export interface ClusterNodeOptions {
  /** Id of this node, unique in the cluster. Belongs to the data directory for good. */
  readonly id: string;
  /** Directory of the log, the checkpoints and the votes of this node. Created if it does not exist. */
  readonly dataDirectory: string;
  /** How long the start waits while another process holds the data directory, as during `pm2 reload`. @default 0 */
  readonly waitForDirectoryMs?: number;
  /** The most bytes in the store of the whole cluster. Each key counts 128 extra bytes. Each partition has an equal share. @default 256 MiB, or less in a small process */
  readonly storeBytesMax?: number;
  /** `host:port` for membership, over UDP and TCP. Port 0 lets the system choose. @default '127.0.0.1:0' */
  readonly listen?: string;
  /** Where other nodes reach `listen`: a host, or `host:port`. They use its host for `listenPeers` too. @default `listen` */
  readonly advertise?: string;
  /** `host:port` for replication, votes and forwarded calls. @default the host of `listen` and any free port */
  readonly listenPeers?: string;
  /**
   * `listen` addresses of other nodes. A new cluster of several nodes is formed when each of them lists all of them,
   * itself included. A node that does not list itself forms none, unless you set `expect`.
   * @default []
   */
  readonly join?: readonly string[];
  /**
   * Sources of `@engram/discovery` that find other nodes, in addition to `join`. The node registers with them, closes them, and
   * remembers the peers that it has met. Set `expect` too, or the node only joins an existing cluster. @default []
   */
  readonly discovery?: readonly DiscoverySource[];
  /**
   * Number of nodes that form a new cluster together. Must be more than half of all nodes, and the same on each.
   * @default 1 without `join` and `discovery`; the number of addresses in `join` if this node is among them; else none
   */
  readonly expect?: number;
  /** Name of the cluster. Nodes of other clusters are refused, so give each service its own. @default 'engram' */
  readonly cluster?: string;
  /** Keys of 32 bytes in base64, with which nodes encrypt and authenticate. The first one encrypts. @default none */
  readonly keys?: readonly string[];
  /** In place of `keys`, to rotate them while the node runs. */
  readonly keyring?: Keyring | ClusterKeyring;
  /**
   * Certificates with which nodes encrypt what they send each other and prove who they are. Each must contain the URI
   * `engram://cluster/<cluster>/node/<id>`. Changed files are used without a restart. Set it on all nodes or on none.
   * Membership is encrypted by `keys`. @default none
   */
  readonly tls?: NodeCertificateFiles;
  /** Allows a node without keys to listen beyond loopback. Every process that reaches it can then write. @default false */
  readonly allowUnauthenticated?: boolean;
  /** Timing of membership: `fast` for one machine or rack, `lan`, or `wan`. Must be the same on all nodes. @default 'lan' */
  readonly preset?: SwimPreset;
  /** Location of the node. Replicas of a partition are placed in different zones if possible. @default none */
  readonly zone?: string;
  /** Policies of a new cluster. An existing cluster keeps its own. */
  readonly policies?: {
    /** Number of partitions. Can never change, and must be the same on all nodes. @default 64 */
    readonly partitions?: number;
    /** Number of replicas of each partition, primary included. @default 3 */
    readonly replicas?: number;
    /** How many replicas must have an entry before `append` resolves. @default 'quorum' */
    readonly ack?: AckLevel;
  };
  /**
   * The tokens of `lead` and `lock` in a new cluster start above this number, such as the highest token of an earlier
   * cluster. Set it on all nodes. An existing cluster keeps counting. @default 0
   */
  readonly tokensAbove?: number;
  /** Receives log lines; a pino logger fits. @default warnings and errors are written to the console */
  readonly log?: ClusterNodeLog;
  /** The machine to run on. `simulateService` of `@engram/netsim` passes a simulated one. @default the real one */
  readonly host?: ServiceHost | undefined;
}

/** Paths of files in PEM format. */
export interface NodeCertificateFiles {
  /** The authorities that issue the certificates of nodes. Several of them are valid at the same time. */
  readonly caFile: string;
  /** The certificate of this node, followed by those of intermediate authorities, if there are any. */
  readonly certFile: string;
  /** The key of the certificate, without a password. */
  readonly keyFile: string;
  /** The certificates that the authorities have revoked, as a revocation list. @default none */
  readonly crlFile?: string | undefined;
}

/** Receives the log lines of a node, each with its details as an object. */
export type ClusterNodeLog = Log;

/** Few enough that a snapshot of every partition is cheap, and enough to spread over dozens of nodes. */
const partitionsDefault = 64;
/** Versions of the map end at 2^52. The time in microseconds stays below this until 2096. */
const tokensAboveMax = 4e15;

const consoleLog: ClusterNodeLog = {
  info: () => undefined,
  warn: (details, message) => console.warn(`engram: ${message}`, details),
  error: (details, message) => console.error(`engram: ${message}`, details),
};

/** The options of a node, with their defaults. */
export type ResolvedClusterNodeOptions = ReturnType<typeof resolveClusterNodeOptions>;

/**
 * Fills in the defaults.
 *
 * @param of The function that was called, for error messages.
 * @param others Further options of that function.
 * @throws OptionsError naming the option
 */
export function resolveClusterNodeOptions(options: ClusterNodeOptions, of = 'startClusterNode', others: object = {}) {
  checkOptions<Omit<ClusterNodeOptions, 'host' | 'waitForDirectoryMs' | 'storeBytesMax'>>(of, options, {
    ...others,
    id: true,
    dataDirectory: true,
    listen: true,
    advertise: true,
    listenPeers: true,
    discovery: true,
    keyring: true,
    join: true,
    expect: true,
    cluster: true,
    keys: true,
    tls: true,
    allowUnauthenticated: true,
    preset: true,
    zone: true,
    policies: true,
    tokensAbove: true,
    log: true,
  });
  const { listen = '127.0.0.1:0', join = [], keys = [], policies = {}, zone = '', log = consoleLog } = options;
  checkOptions('policies', policies, { partitions: true, replicas: true, ack: true });
  const { partitions = partitionsDefault, replicas = 3, ack = 'quorum' } = policies;
  const { dataDirectory, listenPeers, preset = 'lan', cluster = 'engram' } = options;
  checkText('id', options.id);
  checkText('dataDirectory', dataDirectory);
  if (typeof zone !== 'string' || zone.length > labelLengthMax || !isWellFormed(zone))
    throw new OptionsError(
      'zone',
      `must be a text of at most ${labelLengthMax} characters, not ${describeValue(zone)}`,
    );
  checkAddress('listen', listen);
  if (listenPeers !== undefined) checkAddress('listenPeers', listenPeers);
  if (!Array.isArray(join)) throw new OptionsError('join', `must be an array of addresses, not ${describeValue(join)}`);
  for (const address of join) checkAddress('join', address);
  const { advertise, discovery = [], keyring } = options;
  if (advertise !== undefined) checkText('advertise', advertise);
  if (!Array.isArray(discovery) || discovery.some((source) => typeof source?.lookUp !== 'function'))
    throw new OptionsError(
      'discovery',
      'must be an array of sources of @engram/discovery, such as [dnsSource({ name })]',
    );
  checkKeys(keys);
  if (keyring !== undefined && !isKeyring(keyring))
    throw new OptionsError('keyring', 'must be a Keyring or a ClusterKeyring of @engram/cluster');
  if (keyring !== undefined && keys.length > 0) throw new OptionsError('keyring', 'cannot be combined with keys');
  const { tls } = options;
  if (tls !== undefined) {
    checkOptions('tls', tls, { caFile: true, certFile: true, keyFile: true, crlFile: true });
    for (const name of ['caFile', 'certFile', 'keyFile'] as const) checkText(`tls.${name}`, tls[name]);
    if (tls.crlFile !== undefined) checkText('tls.crlFile', tls.crlFile);
  }
  if (!ackLevels.includes(ack)) throw new OptionsError('policies.ack', `must be one of ${ackLevels.join(', ')}`);
  if (['info', 'warn', 'error'].some((name) => typeof log[name as keyof ClusterNodeLog] !== 'function'))
    throw new OptionsError('log', 'must have the methods info, warn and error');
  const port = listen.slice(listen.lastIndexOf(':'));
  const ownAddresses = advertise === undefined ? [listen] : [listen, advertise, advertise + port];
  const isListed = ownAddresses.some((address) => join.includes(address));
  const expect = options.expect ?? (join.length + discovery.length === 0 ? 1 : isListed ? join.length : undefined);
  for (const [name, value] of Object.entries({
    ...(expect !== undefined && { expect }),
    'policies.replicas': replicas,
    'policies.partitions': partitions,
  }))
    if (!Number.isSafeInteger(value) || value < 1) throw new OptionsError(name, 'must be a whole number from 1 on');
  if (replicas > followersMax + 1) throw new OptionsError('policies.replicas', `must be at most ${followersMax + 1}`);
  const { tokensAbove } = options;
  if (
    tokensAbove !== undefined &&
    !(Number.isInteger(tokensAbove) && tokensAbove >= 0 && tokensAbove <= tokensAboveMax)
  )
    throw new OptionsError(
      'tokensAbove',
      `must be a whole number from 0 to ${tokensAboveMax}, not ${describeValue(tokensAbove)}`,
    );
  const host = listen.slice(0, listen.lastIndexOf(':'));
  const isUnguarded = keys.length === 0 && !keyring && options.allowUnauthenticated !== true;
  if (isUnguarded && !isOnLoopback(listen))
    throw new OptionsError(
      'keys',
      `must have a key, because ${listen} can be reached from other machines; set allowUnauthenticated if only trusted nodes can reach it`,
    );
  // Released programs may do this, so it is not refused.
  if (isUnguarded && tls === undefined && !isOnLoopback(listenPeers ?? listen))
    process.emitWarning(
      `Every process that reaches listenPeers ${listenPeers} can read and write. Set keys, or allowUnauthenticated if only trusted nodes can reach it.`,
      { code: 'ENGRAM_UNAUTHENTICATED' },
    );
  return {
    id: parseNodeId(options.id),
    cluster: parseClusterId(cluster),
    listen,
    listenPeers: listenPeers ?? `${host}:0`,
    join,
    ...(advertise !== undefined && { advertise }),
    ...(discovery.length > 0 && { discovery: discovery as readonly DiscoverySource[] }),
    ...(keyring && { keyring }),
    ...(tokensAbove !== undefined && { tokensAbove }),
    expect,
    keys: keys.map((key) => Buffer.from(key, 'base64')),
    tls,
    preset,
    zone,
    log,
    policies: { partitions, replicas, ack },
    /** The partition of a key. */
    partitionOf: cachedPartitions((key) => partitionOf(key as SpaceId, partitions)),
  };
}

export function storeBytesMaxOf(options: ClusterNodeOptions, memory: MemoryLimits | undefined): number {
  const { storeBytesMax = defaultStoreBytes(memory) } = options;
  if (Number.isSafeInteger(storeBytesMax) && storeBytesMax > 0) return storeBytesMax;
  throw new OptionsError('storeBytesMax', `must be a positive whole number, not ${describeValue(storeBytesMax)}`);
}

function isOnLoopback(address: string): boolean {
  return /^(127\.[\d.]+|localhost|\[::1\]):\d+$/.test(address);
}

function checkText(option: string, value: unknown): void {
  if (typeof value !== 'string' || value === '')
    throw new OptionsError(option, `is required and must be text, not ${describeValue(value)}`);
}

function checkAddress(option: string, value: unknown): void {
  if (typeof value !== 'string' || !/^.+:\d{1,5}$/.test(value))
    throw new OptionsError(option, `must be an address such as 127.0.0.1:7946, not ${describeValue(value)}`);
}
