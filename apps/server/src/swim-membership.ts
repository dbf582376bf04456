/**
 * Membership by SWIM: joins the protocol, publishes what it reports to the rest of the server, and leaves at the end.
 *
 * ```text
 * discovery --seeds--> SWIM --live members--> formation --cluster id--> SWIM and cluster.json
 * ```
 */
import { startupGraceMs, type FormationRecord, type FormationStatus, type JoinedHow } from '@engram/cluster';
import type { Discovery, DiscoveryHealth, DiscoveryMetrics } from '@engram/discovery';
import {
  EngramError,
  formatAddress,
  type Clock,
  type ClusterId,
  type Log,
  type NodeId,
  type Random,
} from '@engram/kernel';
import { abortAfter, backgroundClock, sleep } from '@engram/kernel/node';
import { removedMax, rosterMax } from '@engram/placement';
import type { LogFileSystem } from '@engram/replication';
import type { PeerKeys } from '@engram/rpc';
import {
  createSwim,
  Keyring,
  type CreateSwimOptions,
  type MemberChange,
  type SwimMember,
  type SwimMachine,
  type SwimMetrics,
  type SwimNode,
  type SwimOptions,
} from '@engram/swim';
import {
  ClusterMembership,
  findNamesake,
  FormationFile,
  memberMetadata,
  startedAt,
  type ClusterDriver,
  type Initialized,
  type MemberMetadata,
  type NodeServices,
  type PeerTls,
} from '@engram/cluster/node';
import type { Config } from '@engram/cli/config';
import {
  EventLog,
  IncompatibleNodes,
  KeysFile,
  KnownPeersFile,
  noNodes,
  withKnownPeers,
  type ClusterEvent,
  type ClusterEventType,
  type MembershipLifecycle,
  type MemberView,
} from '@engram/cluster/internal/membership';
import { incompatibleReason } from '@engram/cluster/internal/incompatible-release';
import { peerDiscovery } from './peer-discovery.js';

export interface SwimMembershipOptions {
  readonly config: Config['cluster'];
  readonly nodeId: NodeId;
  /**
   * Directory of the files `swim-epoch` (the generation), `cluster.json` (the cluster of the node) and
   * `swim-peers.json` (addresses of other nodes).
   */
  readonly dataDirectory: string;
  /**
   * Whether the node has ever stored data. Before it belongs to a cluster, this is data from the time when it ran
   * alone.
   */
  readonly holdsMemories: boolean;
  readonly random: Random;
  /** The replicated node, which starts to replicate once it belongs to a cluster. */
  readonly replicated: Pick<
    ClusterDriver,
    | 'card'
    | 'checkMayFound'
    | 'hearMap'
    | 'isInMinorityMode'
    | 'joinCluster'
    | 'leave'
    | 'map'
    | 'members'
    | 'newestFormat'
    | 'setAddresses'
  >;
  /** Nodes that were permanently removed from the cluster. @default none */
  readonly removed?: () => ReadonlySet<NodeId>;
  /** The same keys for streams between nodes. They are replaced together. */
  readonly peerKeys?: PeerKeys | undefined;
  /** The certificate of this node, if nodes need one. */
  readonly tls?: PeerTls | undefined;
  /** How often `cluster.swim.keys_file` is read again, in milliseconds. @default 5000 */
  readonly keysEveryMs?: number | undefined;
  /** Whether this node serves HTTPS, for external health checks. @default false */
  readonly isHttps?: boolean;
  readonly wallClockMs: () => number;
  readonly log: Log;
  /** Clock, file system and network of the node. @default the machine's */
  readonly ports?: { readonly clock: Clock; readonly files: LogFileSystem; readonly swim: SwimMachine };
}

/**
 * Binds the sockets. Nothing is sent before `join`.
 *
 * @throws EngramError `address_in_use` or `invalid_config` with the configuration key to change, `store_damaged` when
 *   the stored generation cannot be read. Nothing stays bound then.
 */
export async function openSwimMembership(options: SwimMembershipOptions): Promise<MembershipLifecycle> {
  const { config, log, ports } = options;
  const file = new FormationFile(options.dataDirectory, config.name, options.replicated.card.storageId, ports?.files);
  const record = await file.read();
  const peers = new KnownPeersFile(options.dataDirectory, log, { files: ports?.files, clock: ports?.clock });
  const known = await peers.read();
  if (known.length > 0) log.info({ known }, 'the nodes that this node knew before its restart are contacted too');
  const discovery = peerDiscovery(config, log, ports && { clock: ports.clock, random: options.random });
  try {
    const [key, ...otherKeys] = config.swim.keys;
    const keyring = key === undefined ? undefined : new Keyring(key, ...otherKeys);
    const seeds = seedsOf(discovery, known, ports?.clock);
    const swim = await createSwim(swimOptions(options, record.clusterId, seeds, keyring));
    return new SwimMembership(swim, discovery, file, peers, record, options, keyring);
  } catch (cause) {
    await discovery?.stop();
    throw inOurKeys(cause, config);
  }
}

/** Time in which discovery may return the first addresses. After it, the known peers are contacted alone. */
const knownAloneAfterMs = 1_000;

/**
 * Maximum time that the start waits for the check of the node id. The check takes a few round trips if any node
 * answers.
 */
const claimMs = 5_000;

/**
 * Logged when there are seeds and none answered. This node is then the first of its cluster, or cannot reach the
 * others.
 */
const aloneMessage = 'no seed answered; going on alone and trying again for ever';

/** Maximum time for handing over partitions. It takes a few round trips. */
const handOverMs = 2_000;
/** Maximum time for removing this node from the sources of discovery. */
const deregisterMs = 2_000;

/**
 * Minimum time between two reports of a foreign cluster. Nodes of two clusters that have each other as seeds retry
 * without end, and an event for each attempt would displace all others from the event log.
 */
const foreignEveryMs = 60_000;
/**
 * How long this node reports the foreign cluster as a failure after its last message. Its nodes try again every 30 s or more
 * often, whatever the preset.
 */
const foreignNearMs = 60_000;
const defaultSwimPort = 7946;

class SwimMembership implements MembershipLifecycle {
  readonly mode = 'distributed';
  readonly cluster: string;
  readonly address: string;
  readonly events: EventLog<ClusterEvent>;
  readonly #swim: SwimNode<MemberMetadata>;
  readonly #discovery: Discovery | undefined;
  readonly #cluster: ClusterMembership;
  readonly #peers: KnownPeersFile;
  readonly #replicated: SwimMembershipOptions['replicated'];
  readonly #removed: () => ReadonlySet<NodeId>;
  readonly #config: Config['cluster'];
  readonly #wallClockMs: () => number;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #startedAtMs: number;
  readonly #isHttps: boolean;
  readonly #tls: PeerTls | undefined;
  readonly #keys: KeysFile | undefined;
  /** When each member last changed. Members without an entry have not changed since the start. */
  readonly #changedAtMs = new Map<string, number>();
  readonly #incompatible = new IncompatibleNodes(({ id, address }) =>
    this.#log.error({ peer: id, address }, incompatibleReason([id])),
  );
  #services: NodeServices | undefined;
  /** The last contact with another cluster of the same name. */
  #foreign: { readonly atMs: number; readonly toldAtMs: number; readonly detail: string } | undefined;

  constructor(
    swim: SwimNode<MemberMetadata>,
    discovery: Discovery | undefined,
    file: FormationFile,
    peers: KnownPeersFile,
    record: FormationRecord,
    options: SwimMembershipOptions,
    keyring: Keyring | undefined,
  ) {
    const { config, holdsMemories, random, replicated, wallClockMs, log, ports } = options;
    this.#clock = ports?.clock ?? backgroundClock;
    this.#swim = swim;
    this.#discovery = discovery;
    this.#peers = peers;
    this.#config = config;
    this.#replicated = replicated;
    this.#removed = options.removed ?? (() => noNodes);
    this.#listen();
    this.#cluster = new ClusterMembership({
      swim,
      driver: replicated,
      file,
      record,
      expect: config.bootstrap_expect,
      hasData: holdsMemories,
      random,
      clock: ports?.clock,
      keyIds: keyring && (() => keyring.ids),
      log,
      onJoined: (clusterId, how) => this.#joined(clusterId, how),
      onMembers: (others) => this.#saveAddresses(others),
    });
    this.#wallClockMs = wallClockMs;
    this.#log = log;
    this.#isHttps = options.isHttps ?? false;
    this.#tls = options.tls;
    const { keys, keys_file: path } = config.swim;
    if (keyring && path !== undefined)
      this.#keys = new KeysFile({
        path,
        keys,
        apply: (changed) => this.#useKeys(keyring, changed, options.peerKeys),
        log,
        everyMs: options.keysEveryMs,
        clock: ports?.clock,
      });
    this.#startedAtMs = wallClockMs();
    this.cluster = swim.cluster;
    this.address = swim.address;
    this.events = new EventLog(String(swim.self.generation));
  }

  nodes(): readonly MemberView[] {
    const nodes = [...this.#swim.members.all.map((member) => this.#nodeOf(member)), ...this.#missingMembers()];
    return nodes.sort((a, b) => Number(b.self) - Number(a.self) || (a.id < b.id ? -1 : 1));
  }

  node(id: NodeId): MemberView | undefined {
    const member = this.#swim.members.get(id);
    return member ? this.#nodeOf(member) : this.#missingMembers().find((node) => node.id === id);
  }

  stateOf(id: NodeId): MemberView['state'] | undefined {
    return this.#swim.members.get(id)?.state ?? this.node(id)?.state;
  }

  removed(): ReadonlySet<NodeId> {
    return this.#removed();
  }

  metrics(): SwimMetrics {
    return this.#swim.metrics();
  }

  failure(): string | undefined {
    const isNear = this.#foreign !== undefined && this.#wallClockMs() - this.#foreign.atMs < foreignNearMs;
    return this.#cluster.failure ?? (isNear ? this.#foreign?.detail : undefined);
  }

  /**
   * If discovery returns addresses and none of them answers, the reason asks to check them first: a mistyped address
   * must not lead to a second cluster.
   */
  formation(): FormationStatus {
    const status = this.#cluster.formation();
    if (status.state === 'joined') return status;
    const named = this.#discovery?.current.endpoints.length ?? 0;
    if (named === 0 || this.#swim.members.all.some(({ state, name }) => state === 'alive' && name !== this.#swim.name))
      return status;
    return {
      ...status,
      reason: `${status.reason}. Discovery names ${named} ${named === 1 ? 'address' : 'addresses'}, and none answers as a node of cluster ${this.cluster}: before you form one, see that they are SWIM addresses (port ${defaultSwimPort} by default) and that their nodes run`,
    };
  }

  initialize(): Promise<Initialized> {
    return this.#cluster.initialize();
  }

  doubt(node: NodeId): void {
    this.#swim.doubt(node);
  }

  async publish(): Promise<void> {
    // A node that is stopping tells nothing more.
    await this.#cluster.publish().catch(() => undefined);
  }

  recordEvent(type: ClusterEventType, detail: string): void {
    this.#append(type, this.#nodeOf(this.#swim.self), detail);
  }

  discoveryHealth(): DiscoveryHealth | undefined {
    const reachable = new Set(
      this.#swim.members.all.filter(({ state }) => state === 'alive').map(({ address }) => address as string),
    );
    return this.#discovery?.health({ isReachable: (endpoint) => reachable.has(endpoint) });
  }

  discoveryMetrics(): DiscoveryMetrics | undefined {
    return this.#discovery?.metrics();
  }

  async checkIdIsUnique(): Promise<void> {
    const { name } = this.#swim;
    this.#discovery?.start();
    const signal = abortAfter(this.#clock, Math.min(this.#config.join_timeout_ms, claimMs));
    const namesake = await findNamesake(this.#swim, this.#tls, this.#log, signal).catch((error: unknown) => {
      this.#log.warn(
        { cluster: this.cluster, err: error },
        `the check whether another process runs as ${name} got no answer in time; starting anyway`,
      );
      return undefined;
    });
    if (namesake === undefined) return;
    const { address, generation } = namesake;
    throw new EngramError(
      'invalid_config',
      `The node id ${name} is taken: another process runs as ${name}, and answers at ${address}; it was started ${startedAt(generation)}. This one has not taken part in the cluster.`,
      {
        hint: 'Stop that process, or give this one an id of its own with node.id or --node-id. A node that moves is stopped before it is started elsewhere; two processes on copies of one data directory are never right.',
        details: { node: name, address, epoch: generation },
      },
    );
  }

  /**
   * Resolves once the seeds have answered or failed to. If none answered, the node continues, because it may be the
   * first of its cluster, and retries in the background.
   */
  async join(services: NodeServices): Promise<void> {
    const { cluster, address: swim } = this;
    this.#services = services;
    try {
      await this.#cluster.announce(services);
      this.#discovery?.start();
      void this.#register();
      const { contacted, failed } = await this.#swim.join({
        signal: abortAfter(this.#clock, this.#config.join_timeout_ms),
      });
      if (contacted.length > 0) this.#log.info({ cluster, swim, contacted, failed }, 'met other nodes');
      else if (failed.length > 0) this.#log.warn({ cluster, swim, failed }, aloneMessage);
      else
        this.#log.info(
          { cluster, swim },
          this.#discovery
            ? 'discovery named no other node yet; retrying'
            : 'waiting for other nodes: no source of discovery is configured',
        );
    } catch (error) {
      if (error instanceof EngramError && error.code === 'shutting_down') return;
      this.#log.warn({ cluster, swim, err: error }, aloneMessage);
    }
    this.#cluster.meet();
    const formation = this.formation();
    if (formation.state === 'forming')
      this.#log.info({ cluster, reason: formation.reason }, 'this node belongs to no cluster yet');
  }

  async leave(limitMs: number): Promise<void> {
    const signal = abortAfter(this.#clock, limitMs);
    // This node chooses the next primaries and sends them the new map, so it hands over before it leaves SWIM.
    await this.#replicated.leave(Math.min(limitMs / 2, handOverMs));
    const deregistered = this.#deregister(Math.min(limitMs, deregisterMs));
    try {
      const { confirmed } = await this.#swim.leave({ signal });
      this.#log.info({ cluster: this.cluster, confirmed }, 'left the cluster');
    } catch (error) {
      this.#log.warn(
        { cluster: this.cluster, err: error },
        'left the cluster without a confirmation; the others will notice',
      );
    }
    await deregistered;
    await this.close();
  }

  get keysProblem(): string | undefined {
    return this.#keys?.problem;
  }

  async close(): Promise<void> {
    this.#keys?.close();
    this.#incompatible.close();
    this.#cluster.close();
    await Promise.all([this.#swim.close(), this.#discovery?.stop(), this.#peers.flush()]);
  }

  #useKeys(keyring: Keyring, [first, ...others]: readonly string[], peerKeys: PeerKeys | undefined): void {
    keyring.replace(first!, ...others);
    peerKeys?.replace([first!, ...others].map((key) => Buffer.from(key, 'base64')));
    const [encrypts, ...accepts] = keyring.ids;
    this.#log.info({ encrypts, accepts }, 'the new keys of the cluster are in use');
    void this.publish();
  }

  async #register(): Promise<void> {
    const { clusterId } = this.formation();
    await this.#discovery?.register({
      cluster: this.cluster,
      nodeId: this.#swim.name,
      swim: this.address,
      ...(this.#services && { http: this.#services.http, isHttps: this.#isHttps }),
      ...(clusterId !== undefined && { clusterId }),
    });
  }

  async #deregister(limitMs: number): Promise<void> {
    if (!this.#discovery) return;
    const failures = await Promise.race([
      this.#discovery.deregister(),
      sleep(this.#clock, limitMs).then(() => undefined),
    ]);
    if (failures === undefined || failures.length > 0)
      this.#log.warn(
        { failures },
        'could not deregister this node from every source of discovery; its registration expires there',
      );
  }

  /** Saves the addresses of the other nodes for the next start. */
  #saveAddresses(others: readonly SwimMember<MemberMetadata>[]): void {
    const isGone = ({ state }: SwimMember<MemberMetadata>): number => Number(state === 'dead' || state === 'left');
    // Nodes that left are saved as well: when the whole cluster is stopped, every node leaves.
    this.#peers.save(others.toSorted((a, b) => isGone(a) - isGone(b)).map(({ address }) => address));
  }

  #joined(clusterId: ClusterId, how: JoinedHow): void {
    this.#log.info(
      { cluster: this.cluster, clusterId, how },
      how === 'joined' ? 'joined cluster' : 'formed a cluster and joined cluster',
    );
    this.#append('formed', this.#nodeOf(this.#swim.self), `belongs to cluster ${clusterId}`);
    void this.#register();
  }

  #listen(): void {
    const swim = this.#swim;
    swim.on('change', (change) => this.#changed(change));
    swim.on('isolated', () =>
      this.#ownChange('isolated', 'no other node is alive as far as this one knows; it keeps looking'),
    );
    swim.on('rejoined', () => this.#ownChange('rejoined', 'other nodes are alive again'));
    swim.on('refuted', ({ by, incarnation }) =>
      this.#log.info({ by, incarnation }, 'this node refuted a false claim about itself, such as that it is dead'),
    );
    swim.on('rejected', ({ reason, meaning, from, count }) => {
      if (reason === 'other-cluster-id') return this.#reportForeignCluster(from);
      this.#log.warn({ reason, from, count }, `packets were dropped: ${meaning}`);
    });
    swim.on('seed-failed', ({ seed, reason }) =>
      this.#log.warn({ seed, reason }, 'a seed cannot be resolved; it is tried again'),
    );
    swim.on('generation-not-kept', ({ generation, error }) =>
      this.#log.error(
        { epoch: generation, err: error },
        'the generation could not be written to the data directory; check its disk',
      ),
    );
  }

  /** Two clusters have the same name: an address was reused, or the cluster was formed on two nodes independently. */
  #reportForeignCluster(from: string): void {
    const now = this.#wallClockMs();
    if (this.#foreign !== undefined && Math.abs(now - this.#foreign.toldAtMs) < foreignEveryMs) {
      this.#foreign = { ...this.#foreign, atMs: now };
      return;
    }
    const { clusterId } = this.formation();
    const detail = [
      `a node at ${from} belongs to another cluster that is also called ${this.cluster}, not to ${clusterId}; its messages are ignored.`,
      'If one of the two was recovered with `engram cluster recover`, stop the other and apply the same plan to it.',
      'Otherwise, if they were to be one cluster, export the memories of one of the two, empty its data directories and start its nodes again: they join the other.',
      'Or give each cluster a name of its own, and each node the seeds of its own cluster',
    ].join(' ');
    this.#foreign = { atMs: now, toldAtMs: now, detail };
    this.#log.error({ cluster: this.cluster, clusterId, from }, detail);
    this.#append('foreign-cluster', this.#nodeOf(this.#swim.self), detail);
  }

  #changed({ type, member }: MemberChange<MemberMetadata>): void {
    if (type === 'forgotten') this.#changedAtMs.delete(member.name);
    else this.#changedAtMs.set(member.name, this.#wallClockMs());
    this.#incompatible.observe(this.#nodeOf(member));
    const node = this.#nodeOf(member);
    if (!node.self && type !== 'updated') {
      const details = { peer: node.id, address: node.address, epoch: node.epoch, incarnation: node.incarnation };
      if (type === 'suspect' || type === 'dead') this.#log.warn(details, `a node is ${type}`);
      else this.#log.info(details, changeWords[type]);
    }
    this.#append(type, node);
  }

  /**
   * Nodes of the roster that membership does not know, as dead. SWIM never learns of a node that was down when the
   * other nodes restarted.
   */
  #missingMembers(): readonly MemberView[] {
    const deadSinceMs = this.#startedAtMs + startupGraceMs;
    if (this.#wallClockMs() < deadSinceMs) return [];
    const roster = this.#replicated.map()?.roster ?? [];
    return roster
      .filter(({ id }) => this.#swim.members.get(id) === undefined)
      .map(({ id }) => ({ id, state: 'dead', epoch: 0, incarnation: 0, changedAtMs: deadSinceMs, self: false }));
  }

  #ownChange(type: 'isolated' | 'rejoined', message: string): void {
    this.#log.warn({ cluster: this.cluster }, message);
    this.#append(type, this.#nodeOf(this.#swim.self));
  }

  #append(type: ClusterEventType, node: MemberView, detail?: string): void {
    this.events.append({ type, node, atMs: this.#wallClockMs(), ...(detail !== undefined && { detail }) });
  }

  #nodeOf({ name, state, address, generation: epoch, incarnation, metadata }: SwimMember<MemberMetadata>): MemberView {
    return {
      id: name,
      state,
      address,
      ...(metadata === undefined
        ? {}
        : {
            services: {
              ...(metadata.http !== undefined && { http: metadata.http }),
              grpc: metadata.grpc,
              version: metadata.version,
            },
            ...(metadata.minorityMode && { isInMinorityMode: true }),
            ...(this.#incompatible.has(name) && { isIncompatible: true }),
            ...(metadata.keyIds && { keyIds: metadata.keyIds }),
          }),
      epoch,
      incarnation,
      changedAtMs: this.#changedAtMs.get(name) ?? this.#startedAtMs,
      self: name === this.#swim.name,
    };
  }
}

const changeWords = {
  joined: 'a node joined',
  restarted: 'a node was restarted',
  recovered: 'a suspect is alive after all',
  left: 'a node left',
  forgotten: 'a node that was gone for long is forgotten',
} as const;

function swimOptions(
  { config, nodeId, dataDirectory, ports }: SwimMembershipOptions,
  clusterId: ClusterId | undefined,
  seeds: AsyncIterable<readonly string[]> | undefined,
  keyring: Keyring | undefined,
): CreateSwimOptions<MemberMetadata> {
  const { name, advertise, swim } = config;
  return {
    cluster: name,
    ...(clusterId !== undefined && { clusterId }),
    name: nodeId,
    bind: formatAddress(swim.bind),
    ...(advertise === undefined ? {} : { advertise: formatAddress(advertise) }),
    ...(seeds && { seeds }),
    preset: swim.preset,
    protocol: protocolOptions(swim),
    metadataCodec: memberMetadata,
    ...(keyring ? { keyring } : { security: 'none' }),
    dataDirectory,
    ...(ports && { clock: ports.clock, machine: ports.swim }),
  };
}

function seedsOf(
  discovery: Discovery | undefined,
  known: readonly string[],
  clock?: Clock,
): AsyncIterable<readonly string[]> | undefined {
  return known.length === 0 ? discovery?.seeds() : withKnownPeers(known, discovery?.seeds(), knownAloneAfterMs, clock);
}

/** Only the options that are set. The preset determines the others. */
function protocolOptions(swim: Config['cluster']['swim']): SwimOptions {
  const options = {
    // As many members as a cluster map can name. Further nodes could not join the cluster.
    membersMax: rosterMax + removedMax,
    periodMs: swim.period_ms,
    timeoutMs: swim.timeout_ms,
    indirectProbes: swim.indirect_probes,
    suspicionMult: swim.suspicion_multiplier,
    gossipMs: swim.gossip_interval_ms,
    syncMs: swim.sync_interval_ms,
  };
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
}

/** Translates an error of the start, so that it names the keys of the configuration. */
function inOurKeys(cause: unknown, { swim }: Config['cluster']): unknown {
  if (!(cause instanceof EngramError)) return cause;
  const bind = formatAddress(swim.bind);
  switch (cause.code) {
    case 'address_in_use':
      return new EngramError('address_in_use', `SWIM cannot listen on ${bind}: another process does already.`, {
        hint: 'Stop that process, or choose another address with cluster.swim.bind or --swim-port.',
        cause,
      });
    case 'invalid_argument':
    case 'invalid_options':
      return new EngramError('invalid_config', `SWIM cannot start on ${bind}: ${cause.message}.`, {
        hint: 'Correct cluster.swim, cluster.advertise or the seeds; `engram config check` shows where each value comes from.',
        cause,
      });
    default:
      return cause;
  }
}
