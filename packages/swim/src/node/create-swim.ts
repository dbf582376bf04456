import { hostname } from 'node:os';
import { resolve } from 'node:path';
import {
  EngramError,
  OptionsError,
  parseClusterId,
  parseNodeId,
  type Clock,
  type ClusterId,
  type Random,
} from '@engram/kernel';
import { checkOptions, describeValue, isLoopback, isUnspecified } from '@engram/kernel/internal/core';
import { familyOf, internalOption, itemsOf, type AddressRange } from '@engram/kernel/internal/options';
import { withDefaults } from '@engram/kernel/internal/defaults';
import {
  emitWarning,
  keyringOf,
  partsOf,
  resolveHost,
  systemRandom,
  wallClockMs,
  type Keyring,
} from '@engram/kernel/internal/node';
import type { ServiceHost } from '@engram/kernel/node';
import type { BroadcastLimits } from '../core/broadcasts/broadcast-core.js';
import {
  swimPresets,
  type Address,
  type ResolvedSwimOptions,
  type SwimOptions,
  type SwimPreset,
} from '../core/index.js';
import { checkMetadata } from '../core/membership/metadata.js';
import { resolveSwimOptions } from '../core/options.js';
import { bytesOf } from './requests/call-arguments.js';
import { bindTransports, type TransportOptions, type Transports } from './transport/bind-transports.js';
import { plainFrames, sealedFrames, type FrameGuards } from './transport/frame-guard.js';
import { plainDatagrams, sealedDatagrams, type DatagramGuard } from './transport/datagram-guard.js';
import { defaultName, offlineName } from './membership/default-name.js';
import { addressOf, parseEndpoint, parseRange, type Endpoint } from './transport/endpoint.js';
import { GenerationFile } from './membership/generation-file.js';
import type { StallOptions } from './membership/event-loop-stalls.js';
import { HostResolver } from './transport/host-resolver.js';
import { KnownPeersFile } from './membership/known-peers-file.js';
import { lookupWithin, machineLookup, type Lookup } from './transport/lookup.js';
import { NonceSource } from './transport/nonce-source.js';
import { bytesMetadata, type MetadataCodec } from './membership/member-view.js';
import { realNetwork, type MachineNetwork } from './transport/outward-host.js';
import { Seal, sealOverheadBytes } from './transport/seal.js';
import { checkSeeds, Seeds, type SeedSource } from './membership/seeds.js';
import { SwimDriver } from './swim-driver.js';
import type { SwimNode } from './swim-node.js';
import type { TextFiles } from './membership/text-files.js';

/** Identity, addresses, peers and protocol options of a node. */
export interface CreateSwimOptions<M = Uint8Array> {
  /** The name of the cluster. Nodes of other clusters are refused, whatever address they use. */
  readonly cluster: string;
  /**
   * The id of the cluster, if it is known from an earlier start. Nodes of a cluster with the same name and another
   * id are refused as well.
   * @default learnt from other members
   */
  readonly clusterId?: string;
  /**
   * The name of this node: 1 to 64 characters of `A-Z a-z 0-9 . _ -`, with no leading dot. It must be unique in the
   * cluster.
   * @default the advertised address, as in `10.0.0.5-7946`
   */
  readonly name?: string;
  /**
   * `host:port` to listen on, for UDP and TCP. `0.0.0.0` and `[::]` listen everywhere; port 0 lets the system
   * choose. Of a range such as `0.0.0.0:7946-7961`, the node takes the first free port.
   */
  readonly listen: string;
  /**
   * Where other nodes reach this one: an IP address or a name, with the bound port if it has none.
   * @default the bound address; for a wildcard, that of the default route's interface, also when it changes
   */
  readonly advertise?: string;
  /**
   * The seeds: addresses or host names of nodes to contact first, as a list or a text with commas, or a function or async
   * iterable that gives lists. They may include this node, and ranges of ports.
   * @default []
   */
  readonly peers?: SeedSource | string;
  /** A set of protocol options. If the nodes differ, the fastest preset decides when a silent member is dead. @default 'lan' */
  readonly preset?: SwimPreset;
  /** Protocol options that differ from the preset. */
  readonly protocol?: SwimOptions;
  /** Metadata that this node publishes about itself. */
  readonly metadata?: M;
  /** Converts metadata to and from bytes. `jsonMetadata()` takes any JSON value. @default bytes without conversion */
  readonly metadataCodec?: MetadataCodec<M>;
  /** 32 random bytes in base64 for AES-256-GCM, the same on all nodes. It is required beyond loopback. Packets that cannot be decrypted are dropped. */
  readonly key?: string | undefined;
  /** In place of `key`, to rotate it while the node runs. */
  readonly keyring?: Keyring;
  /**
   * `'none'` allows listening beyond loopback without a key. Every process that reaches the port can then join, read and write.
   * `'encrypted'` requires a key on loopback too.
   * @default a key is required beyond loopback
   */
  readonly security?: 'none' | 'encrypted';
  /**
   * Where the node keeps up to 32 addresses of its peers, which it contacts after a restart even if no seed answers. It also
   * counts its starts there, so that a restart counts as newer even if the clock was set back.
   * @default none
   */
  readonly directory?: string;
  /** Timeout of the seed source and of each name lookup. A late answer serves the next lookup that times out. @default 5_000 */
  readonly resolveTimeoutMs?: number;
  /** Size of the kernel's receive buffer for datagrams. The system may grant less. @default 1_048_576 */
  readonly receiveBufferBytes?: number;
  /** How many changes a consumer of `changes` may be behind. @default 1_024 */
  readonly changesBufferMax?: number;
  /** Aborts the start. After the start it closes the node, as `close` does. */
  readonly signal?: AbortSignal | undefined;
  /** Resolves host names. @default the machine's resolver */
  readonly lookup?: Lookup;
  /** The machine to run on. `simulateService` of `@engram/netsim` passes a simulated one. @default the real one */
  readonly host?: ServiceHost | undefined;
  /** The source of time and timers, for tests. @default the machine's clock */
  readonly clock?: Clock;
  /**
   * Everything else that a node takes from its machine, for simulations: see `@engram/swim/testing`.
   * @default the real machine
   */
  readonly machine?: SwimMachine;
  /** Lets another protocol share the TCP port. @internal */
  readonly divert?: TransportOptions['divert'];
  /**
   * For `@engram/cluster`, which remembers the peers itself. Its joins wait for every seed, because a silent one may have the
   * cluster's data.
   * @internal
   */
  readonly isClusterNode?: boolean;
  /** For a program whose other listeners cannot follow a new address of the machine. @internal */
  readonly keepsAddress?: boolean;
}

/** What a node takes from its machine in addition to the clock. */
export interface SwimMachine {
  readonly random: Random;
  /** Random bytes for the nonces of encrypted packets. */
  readonly randomBytes: (count: number) => Uint8Array;
  /** Milliseconds since 1970. */
  readonly wallClockMs: () => number;
  /** The IP address that a node advertises if it listens everywhere. @internal */
  readonly outwardHost?: string;
  /** The addresses of the machine, which count unless `outwardHost` fixes one. @internal */
  readonly network?: MachineNetwork;
  /** Binds the sockets. @internal */
  readonly bind: (options: TransportOptions) => Promise<Transports>;
  /** Replaces the file in `directory`. @internal */
  readonly generationFile: Pick<GenerationFile, 'next' | 'raise'>;
  /** Holds the known peers. Without it, none are remembered. @internal */
  readonly files?: TextFiles;
  /** How stalls of the event loop are measured. @internal */
  readonly stalls: Pick<StallOptions, 'loopDelay' | 'afterPoll'>;
  /** Gets what a handler has thrown. @internal */
  readonly onHandlerError?: (error: unknown) => void;
  /** Lets a few members form a deep tree of broadcasts. @internal */
  readonly broadcastLimits?: BroadcastLimits;
}

/**
 * Binds the sockets and creates a node that sends nothing until `join`. After an error nothing stays bound.
 * @throws EngramError `invalid_options` or `invalid_argument` naming the option, `payload_too_large` for metadata,
 * or `address_in_use` naming the address
 */
export async function createSwim<M = Uint8Array>(options: CreateSwimOptions<M>): Promise<SwimNode<M>> {
  checkOptions<CreateSwimOptions<M>>('createSwim', options, {
    cluster: true,
    name: true,
    listen: true,
    peers: true,
    key: true,
    directory: true,
    advertise: true,
    preset: true,
    protocol: true,
    metadata: true,
    metadataCodec: true,
    keyring: true,
    security: true,
    clusterId: true,
    resolveTimeoutMs: true,
    receiveBufferBytes: true,
    changesBufferMax: true,
    signal: true,
    lookup: true,
    host: true,
    clock: true,
    machine: true,
    divert: internalOption,
    isClusterNode: internalOption,
    keepsAddress: internalOption,
  });
  const { directory, isClusterNode = false } = options;
  const peers = typeof options.peers === 'string' ? itemsOf(options.peers) : (options.peers ?? []);
  const parts = partsOf<{ swim: SwimMachine; lookup: Lookup }>(options.host);
  const signal = options.signal ?? undefined;
  const { lookup = parts.lookup ?? machineLookup, resolveTimeoutMs = 5_000, machine = parts.swim } = options;
  const clock = options.clock ?? parts.clock;
  for (const option of ['cluster', 'listen'] as const) {
    if (options[option] === undefined)
      throw new OptionsError(
        option,
        "is missing; write createSwim({ cluster: 'orders', listen: '0.0.0.0:7946', key })",
      );
  }
  if (signal !== undefined && typeof signal.throwIfAborted !== 'function')
    throw new OptionsError('signal', 'must be an AbortSignal; that of a controller is controller.signal');
  if (typeof clock.soon !== 'function') throw new OptionsError('clock', 'must have the methods now, schedule and soon');
  if (directory !== undefined && typeof directory !== 'string')
    throw new OptionsError('directory', `must name a directory, not ${describeValue(directory)}`);
  signal?.throwIfAborted();
  for (const option of ['resolveTimeoutMs', 'receiveBufferBytes', 'changesBufferMax'] as const)
    checkCount(option, options[option]);
  const cluster = parseClusterId(options.cluster);
  const clusterId = options.clusterId === undefined ? undefined : parseClusterId(options.clusterId);
  const name = options.name === undefined ? undefined : parseNodeId(options.name);
  const keyring = keyringOf(options);
  const protocol = protocolOf(options, keyring);
  const resolved = resolveSwimOptions(protocol);
  const listen = parseRange(options.listen, 'listen');
  const codec = options.metadataCodec ?? (bytesMetadata as MetadataCodec<never> as MetadataCodec<M>);
  if (typeof codec.encode !== 'function' || typeof codec.decode !== 'function')
    throw new OptionsError(
      'metadataCodec',
      'must have encode and decode; write jsonMetadata() for any value that JSON holds',
    );
  const metadata = options.metadata === undefined ? new Uint8Array(0) : bytesOf(codec.encode(options.metadata));
  checkMetadata(metadata, resolved);
  checkSeeds(peers);
  if (options.advertise !== undefined) parseEndpoint(options.advertise, 'advertise', 0);
  checkSharedOptions(options, listen);
  const bind = await literalOf(listen, (host) => lookupWithin(lookup, host, resolveTimeoutMs, signal, parts.clock));
  const isSimulated = machine?.bind !== undefined;
  if (!keyring && options.security !== 'none' && !isSimulated) checkIsLoopback(bind, listen);

  const generationFile =
    machine?.generationFile ?? (directory === undefined ? undefined : new GenerationFile(directory));
  const floor = Math.floor((machine?.wallClockMs ?? wallClockMs)() / 1_000);
  const generation = generationFile ? await generationFile.next(floor) : floor;
  const peersFile = isClusterNode ? undefined : peersFileOf(directory, machine, clock);
  const knownPeers = ((await peersFile?.read()) ?? []) as readonly Address[];
  const advertise = options.advertise ?? machine?.outwardHost;
  const isWildcard = advertise === undefined && isUnspecified(bind.host);
  // The other ports of a cluster node listen only in the given family.
  const wildcard = isIpv4Network(peers) ? '0.0.0.0' : isClusterNode ? bind.host : '::';
  const ownHost = isWildcard ? await (machine?.network ?? realNetwork(wildcard)).outwardHost() : bind.host;
  // On a host with only IPv6, `0.0.0.0` is out of every other machine's reach. `::` accepts both families.
  const boundHost = bind.host === '0.0.0.0' && familyOf(ownHost) === 6 ? '::' : bind.host;

  const guards = guardsOf(keyring, cluster, machine?.randomBytes);
  // The sockets are bound first, because the node needs to know its port. Input that arrives before the node exists
  // is dropped.
  let node: SwimDriver<M> | undefined;
  const transports = await (machine?.bind ?? bindTransports)({
    host: boundHost,
    port: listen.port,
    lastPort: listen.lastPort,
    receiveBufferBytes: options.receiveBufferBytes ?? 1_048_576,
    frameBytesMax: resolved.streamBytesMax,
    lifetimeMs: lifetimeMs(resolved),
    conversations: guards.conversations,
    divert: options.divert,
    onDatagram: (from, bytes) => node?.receiveDatagram(from, bytes),
    onConnected: (stream) => node?.streamConnected(stream),
    onFrame: (stream, from, bytes) => node?.receiveFrame(stream, from, bytes),
    onClosed: (stream, reason) => node?.streamClosed(stream, reason),
    onRejected: (reason, from) => node?.reject(reason, from),
  });
  try {
    signal?.throwIfAborted();
    const { udp, tcp } = transports;
    const address = advertisedAddress(advertise, { host: ownHost, port: udp.port });
    const reaches = (family: 4 | 6): boolean => udp.reaches(family);
    const seeds = new Seeds(peers, {
      lookup,
      limitMs: resolveTimeoutMs,
      reaches,
      self: address,
      clock,
      onChange: () => node?.seedsChanged(),
    });
    const network = machine?.network ?? realNetwork(boundHost === '0.0.0.0' ? boundHost : wildcard);
    const hosts = new HostResolver({ lookup, limitMs: resolveTimeoutMs, clock, reaches });
    node = new SwimDriver<M>({
      host: resolveHost(options.host),
      cluster,
      clusterId,
      name: name ?? (isWildcard && isLoopback(ownHost) ? offlineName(hostname(), udp.port) : defaultName(address)),
      address,
      network: isWildcard && options.keepsAddress !== true ? network : undefined,
      generation,
      metadata,
      codec,
      clock,
      udp,
      tcp,
      hosts,
      seeds,
      generationFile,
      peersFile,
      knownPeers,
      isClusterNode,
      options: protocol,
      random: (machine?.random ?? systemRandom()).fork('swim'),
      stalls: machine?.stalls ?? {},
      onHandlerError: machine?.onHandlerError,
      broadcastLimits: machine?.broadcastLimits,
      datagrams: guards.datagrams,
      changesBufferMax: options.changesBufferMax,
      signal,
    });
  } catch (error) {
    await closeAll(transports);
    throw error;
  }
  return node;
}

function protocolOf(
  { preset = 'lan', protocol = {}, security, key }: Pick<CreateSwimOptions, 'preset' | 'protocol' | 'security' | 'key'>,
  keyring: Keyring | undefined,
): SwimOptions {
  // Check before merging with the preset: a spread would accept any value.
  checkOptions('the protocol', protocol, resolveSwimOptions());
  if (!Object.hasOwn(swimPresets, preset))
    throw new OptionsError('preset', `must be one of ${Object.keys(swimPresets).join(', ')}`);
  if (security === 'encrypted' && !keyring)
    throw new OptionsError('key', "or keyring must be given with security: 'encrypted'");
  if (security !== undefined && security !== 'none' && security !== 'encrypted')
    throw new OptionsError('security', `must be 'none', or 'encrypted' with a key, not ${describeValue(security)}`);
  if (security === 'none' && keyring)
    throw new OptionsError(key === undefined ? 'keyring' : 'key', "must be left out with security: 'none'");
  return {
    ...withDefaults(swimPresets[preset], protocol),
    ...(keyring && { datagramOverheadBytes: sealOverheadBytes }),
  };
}

/** The bound address decides, because a name in `listen` may stand for any address. */
function checkIsLoopback(bind: Endpoint, listen: Endpoint): void {
  if (isLoopback(bind.host)) return;
  throw new OptionsError(
    'key',
    `is required, because ${addressOf(listen.host, listen.port)} can be reached from other machines; make one with openssl rand -base64 32, or set security: 'none' if only trusted processes can reach it`,
  );
}

/** Several processes run with the same range, so no other option may describe just one of them. */
function checkSharedOptions(options: Pick<CreateSwimOptions, 'advertise' | 'directory'>, listen: AddressRange): void {
  if (listen.lastPort === listen.port) return;
  if (options.advertise !== undefined && parseEndpoint(options.advertise, 'advertise', 0).port !== 0)
    throw new OptionsError('advertise', 'must be a host without a port, because the node listens on a range of ports');
  if (options.directory !== undefined)
    throw new OptionsError(
      'directory',
      'belongs to one process, but a range of ports is for several; leave it out, or listen on one port',
    );
}

function checkCount(option: string, value: number | undefined): void {
  if (value !== undefined && (!Number.isSafeInteger(value) || value < 1))
    throw new OptionsError(option, `must be a whole number from 1 on, not ${value}`);
}

function guardsOf(
  keyring: Keyring | undefined,
  cluster: ClusterId,
  random?: SwimMachine['randomBytes'],
): { readonly datagrams: DatagramGuard; readonly conversations: FrameGuards } {
  if (!keyring) return { datagrams: plainDatagrams, conversations: plainFrames };
  const seal = new Seal(keyring, cluster, random && new NonceSource(random));
  return { datagrams: sealedDatagrams(seal), conversations: sealedFrames(seal) };
}

/** Limit for a stream that another node opened. The other node gives up much sooner. */
function lifetimeMs({ streamTimeoutMs }: ResolvedSwimOptions): number {
  return 4 * streamTimeoutMs;
}

async function literalOf({ host, port }: Endpoint, lookup: Lookup): Promise<Endpoint> {
  if (familyOf(host) !== 0) return { host, port };
  const [literal] = await lookup(host);
  if (literal !== undefined) return { host: literal, port };
  throw new EngramError('invalid_argument', `listen names ${host}, which has no address`);
}

/** Peers on a private IPv4 network show the family of the cluster, even if the host's default route is IPv6. */
function isIpv4Network(peers: SeedSource): boolean {
  if (!Array.isArray(peers)) return false;
  const hosts = peers.map((peer: string) => parseRange(peer, 'peers').host);
  return hosts.every((host) => familyOf(host) === 4) && hosts.some((host) => !isLoopback(host));
}

function advertisedAddress(advertise: string | undefined, bound: Endpoint): Address {
  if (advertise !== undefined) {
    const { host, port } = parseEndpoint(advertise, 'advertise', bound.port);
    if (isUnspecified(host))
      throw new EngramError('invalid_argument', `advertise must be an address that others can reach, not ${host}`);
    return addressOf(host, port === 0 ? bound.port : port);
  }
  return addressOf(bound.host, bound.port);
}

function peersFileOf(
  directory: string | undefined,
  machine: SwimMachine | undefined,
  clock: Clock,
): KnownPeersFile | undefined {
  if (directory === undefined || (machine && !machine.files)) return undefined;
  const log = { warn: (_details: object, message: string) => emitWarning(message) };
  return new KnownPeersFile(machine ? directory : resolve(directory), log, { files: machine?.files, clock });
}

async function closeAll({ udp, tcp }: Transports): Promise<void> {
  await Promise.all([udp.close(), tcp.close()]);
}
