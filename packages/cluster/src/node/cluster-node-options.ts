import type { DiscoverySource } from '@engram/discovery';
import { OptionsError, parseClusterId, parseNodeId, type Log, type SpaceId } from '@engram/kernel';
import { checkOptions, describeValue, formatAddress, isLoopback, isWellFormed } from '@engram/kernel/internal/core';
import { addressOption, printOrDrop, type Keyring } from '@engram/kernel/internal/node';
import { readAddress } from '@engram/kernel/internal/options';
import type { ServiceHost } from '@engram/kernel/node';
import { followersMax, labelLengthMax, partitionOf } from '@engram/placement/internal/core';
import { cachedPartitions } from './storage/cached-partitions.js';
import type { AckLevel } from '@engram/replication/core';
import { ackLevels } from '@engram/replication/internal/core';
import type { SwimPreset } from '@engram/swim';
import { checkKeys, isKeyring, type ClusterKeyring } from './membership/cluster-keyring.js';
import { defaultStoreBytes, type MemoryLimits } from './store/default-bound.js';

/** Options of `startClusterNode`. Only `name` and `directory` are required. */
export interface StartClusterNodeOptions {
  /** Name of this node, unique in the cluster. It becomes the node's `id`, and belongs to the directory for good. */
  readonly name: string;
  /** Directory of the log, the checkpoints and the votes of this node. Created if it does not exist. */
  readonly directory: string;
  /** How long the start waits while another process holds the data directory, as during `pm2 reload`. @default 0 */
  readonly waitForDirectoryMs?: number;
  /** The most bytes in the store of the whole cluster. Each key counts 128 extra bytes. Each partition has an equal share. @default 256 MiB, or less in a small process */
  readonly storeBytesMax?: number;
  /** `host:port` for membership, over UDP and TCP. Port 0 lets the system choose. @default '127.0.0.1:0' */
  readonly listen?: string;
  /** Where other nodes reach `listen`: a host, or `host:port`. They use its host for `listenPeers` too. @default `listen`; for a wildcard, the machine's present address */
  readonly advertise?: string;
  /** `host:port` for replication, votes and forwarded calls. @default the host of `listen` and any free port */
  readonly listenPeers?: string;
  /**
   * `listen` addresses of other nodes. A new cluster of several nodes is formed when each of them lists all of them,
   * itself included. A node that does not list itself forms none, unless you set `expect`.
   * @default []
   */
  readonly peers?: readonly string[];
  /**
   * Sources of `@engram/discovery` that find other nodes, in addition to `peers`. The node registers with them, closes them, and
   * remembers the peers that it has met. Set `expect` too, or the node only joins an existing cluster. @default []
   */
  readonly discovery?: readonly DiscoverySource[];
  /**
   * Number of nodes that form a new cluster together. Must be more than half of all nodes, and the same on each.
   * Set 1 for a node that begins alone on a fixed port.
   * @default the number of addresses in `peers` if this node is among them; 1 on port 0 without `peers` and `discovery`; else none
   */
  readonly expect?: number;
  /** Name of the cluster. Nodes of other clusters are refused, so give each service its own. @default 'engram' */
  readonly cluster?: string;
  /** 32 random bytes in base64, with which nodes encrypt and authenticate. During a rotation, several with commas, of which the first encrypts. @default none */
  readonly key?: string | undefined;
  /** In place of `key`, to rotate it while the node runs. */
  readonly keyring?: Keyring | ClusterKeyring;
  /**
   * Certificates with which nodes encrypt what they send each other and prove who they are. Each must contain the URI
   * `engram://cluster/<cluster>/node/<id>`. Changed files are used without a restart. Set it on all nodes or on none.
   * Membership is encrypted by `key`. @default none
   */
  readonly tls?: NodeCertificateFiles;
  /** Allows a node without a key to listen beyond loopback. Every process that reaches it can then write. @default false */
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
  /** Aborts the start, which then closes what it has opened. It has no effect on a node that has started. @default none */
  readonly signal?: AbortSignal | undefined;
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
  warn: (details, message) => printOrDrop(() => console.warn(`engram: ${message}`, details)),
  error: (details, message) => printOrDrop(() => console.error(`engram: ${message}`, details)),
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
export function resolveClusterNodeOptions(
  options: StartClusterNodeOptions,
  of = 'startClusterNode',
  others: object = {},
) {
  checkOptions<Omit<StartClusterNodeOptions, 'host' | 'waitForDirectoryMs' | 'storeBytesMax' | 'signal'>>(of, options, {
    ...others,
    name: true,
    directory: true,
    listen: true,
    advertise: true,
    listenPeers: true,
    discovery: true,
    keyring: true,
    peers: true,
    expect: true,
    cluster: true,
    key: true,
    tls: true,
    allowUnauthenticated: true,
    preset: true,
    zone: true,
    policies: true,
    tokensAbove: true,
    log: true,
  });
  const { policies = {}, zone = '', log = consoleLog } = options;
  checkOptions('policies', policies, { partitions: true, replicas: true, ack: true });
  const { partitions = partitionsDefault, replicas = 3, ack = 'quorum' } = policies;
  const { preset = 'lan', cluster = 'engram' } = options;
  const name = textOf('name', options.name);
  textOf('directory', options.directory);
  if (typeof zone !== 'string' || zone.length > labelLengthMax || !isWellFormed(zone))
    throw new OptionsError(
      'zone',
      `must be a text of at most ${labelLengthMax} characters, not ${describeValue(zone)}`,
    );
  const own = addressOption('listen', options.listen === undefined ? '127.0.0.1:0' : options.listen);
  const listen = formatAddress(own);
  const forPeers =
    options.listenPeers === undefined ? { host: own.host, port: 0 } : addressOption('listenPeers', options.listenPeers);
  const listenPeers = formatAddress(forPeers);
  const join = peersOf(options.peers);
  const { discovery = [], keyring } = options;
  const advertise = advertiseOf(options.advertise);
  if (!Array.isArray(discovery) || discovery.some((source) => typeof source?.lookUp !== 'function'))
    throw new OptionsError(
      'discovery',
      'must be an array of sources of @engram/discovery, such as [dnsSource({ name, port })]',
    );
  const keys = keysOf(options.key);
  if (keyring !== undefined && !isKeyring(keyring))
    throw new OptionsError('keyring', 'must be a Keyring or a ClusterKeyring of @engram/cluster');
  if (keyring !== undefined && keys.length > 0) throw new OptionsError('keyring', 'cannot be combined with key');
  const { tls } = options;
  if (tls !== undefined) {
    checkOptions('tls', tls, { caFile: true, certFile: true, keyFile: true, crlFile: true });
    for (const name of ['caFile', 'certFile', 'keyFile'] as const) textOf(`tls.${name}`, tls[name]);
    if (tls.crlFile !== undefined) textOf('tls.crlFile', tls.crlFile);
  }
  if (!ackLevels.includes(ack)) throw new OptionsError('policies.ack', `must be one of ${ackLevels.join(', ')}`);
  if (['info', 'warn', 'error'].some((name) => typeof log[name as keyof ClusterNodeLog] !== 'function'))
    throw new OptionsError('log', 'must have the methods info, warn and error');
  const ownAddresses = [own, readAddress(advertise, own.port) ?? own];
  const isListed = ownAddresses.some((address) => join.includes(formatAddress(address)));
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
  const isUnguarded = keys.length === 0 && !keyring && options.allowUnauthenticated !== true;
  if (isUnguarded && !isLoopback(own.host))
    throw new OptionsError(
      'key',
      `is required, because ${listen} can be reached from other machines; set allowUnauthenticated if only trusted nodes can reach it`,
    );
  if (isUnguarded && tls === undefined && !isLoopback(forPeers.host))
    throw new OptionsError(
      'key',
      `is required, because listenPeers ${listenPeers} can be reached from other machines; set allowUnauthenticated if only trusted nodes can reach it`,
    );
  return {
    id: parseNodeId(name),
    cluster: parseClusterId(cluster),
    listen,
    listenPeers,
    join,
    ...(advertise !== undefined && { advertise }),
    ...(discovery.length > 0 && { discovery: discovery as readonly DiscoverySource[] }),
    ...(keyring && { keyring }),
    ...(tokensAbove !== undefined && { tokensAbove }),
    expect,
    hasExpect: options.expect !== undefined,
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

export function storeBytesMaxOf(options: StartClusterNodeOptions, memory: MemoryLimits | undefined): number {
  const { storeBytesMax = defaultStoreBytes(memory) } = options;
  if (Number.isSafeInteger(storeBytesMax) && storeBytesMax > 0) return storeBytesMax;
  throw new OptionsError('storeBytesMax', `must be a positive whole number, not ${describeValue(storeBytesMax)}`);
}

function textOf(option: string, value: unknown): string {
  if (typeof value === 'string' && value !== '') return value;
  throw new OptionsError(option, `is required and must be text, not ${describeValue(value)}`);
}

function keysOf(given: unknown): readonly string[] {
  if (given === undefined) return [];
  if (typeof given !== 'string') throw new OptionsError('key', 'must be text in base64');
  const keys = given.split(',').map((key) => key.trim());
  checkKeys(keys, 'key');
  return keys;
}

function peersOf(given: unknown = []): readonly string[] {
  if (!Array.isArray(given))
    throw new OptionsError('peers', `must be an array of addresses, not ${describeValue(given)}`);
  return given.map((address) => formatAddress(addressOption('peers', address)));
}

/** A whole address is compared with `peers`, so it gets their notation. Membership checks a bare host. */
function advertiseOf(given: unknown): string | undefined {
  if (given === undefined) return undefined;
  const address = readAddress(given);
  return address ? formatAddress(address) : textOf('advertise', given);
}
