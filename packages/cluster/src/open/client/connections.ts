import type { DiscoverySource } from '@engram/discovery';
import { EngramError, every, nowMs, type Log, type NodeId } from '@engram/kernel';
import type { ByteStream } from '@engram/peers';
import { olderNodesHint } from '../../node/membership/incompatible-release.js';
import type { Devices } from '../devices.js';
import { DirectoryUser } from '../directory-user.js';
import type { Settings } from '../options.js';
import { FrameBatcher } from '../protocol/frame-batcher.js';
import type { View } from '../protocol/messages.js';
import { ClusterChoice } from './cluster-choice.js';
import { hasMajority, type Link } from './link.js';
import { Outsider } from './outsider.js';
import { Seeds } from './seeds.js';
import { Target } from './target.js';

/** The longest pauses between attempts: at the directory, at an address while calls fail, and while another node forwards them. */
const pausesMs = { local: 50, urgent: 500, relaxed: 5_000 };
const standByEveryMs = 250;

export interface ConnectionsPorts {
  readonly settings: Settings;
  readonly source: DiscoverySource | undefined;
  readonly devices: Devices;
  readonly log: Log;
}

/** The links of a process: to the node of its directory, which it starts if none runs, and to the nodes on other machines. */
export class Connections {
  /** The links that have a view, the local one first. All belong to one cluster, and to its latest era. */
  readonly links = new Map<NodeId, Link>();
  readonly directory: DirectoryUser | undefined;
  readonly outsider: Outsider;
  hasDialed = false;
  /** From when nobody listens at the directory and no other node is linked, until one is. A suspended holder still listens. */
  isVacant = false;
  /** When that last began. */
  vacantAtMs = -Infinity;
  readonly #ports: ConnectionsPorts;
  readonly #onChanged: () => void;
  readonly #remote = new Map<string, Target>();
  /** Targets whose address is being dialed anew, each with that address. They last as long as their links. */
  readonly #setAside = new Map<Target, string>();
  readonly #choice = new ClusterChoice();
  readonly #batcher: FrameBatcher;
  readonly #peers: Seeds;
  readonly #atDirectory: Target | undefined;
  #stopStandingBy: (() => void) | undefined;
  readonly #reported = new WeakMap<Target, string>();
  #isClosed = false;

  constructor(ports: ConnectionsPorts, onChanged: () => void) {
    const { directory, peers = [] } = ports.settings;
    this.#ports = ports;
    this.#onChanged = onChanged;
    const { settings, source, log, devices } = ports;
    if (directory !== undefined)
      this.directory = new DirectoryUser({ settings: { ...settings, directory }, source, log }, devices);
    this.#batcher = new FrameBatcher(ports.devices.clock);
    this.outsider = new Outsider(ports);
    this.#peers = new Seeds(peers, ports.source, ports.devices);
    if (directory !== undefined) this.#atDirectory = this.#targetOf(() => this.#attach(), false);
  }

  /** The node of the directory, unless this process is only a client. */
  get local(): Target | undefined {
    return this.outsider.reason === undefined ? this.#atDirectory : undefined;
  }

  /** The node of the directory names the others, unless it is cut off from them. */
  get #seeds(): Seeds | undefined {
    return this.local && !this.local.link?.view?.lacksMajority ? undefined : this.#peers;
  }

  get holdsNode(): boolean {
    return this.directory?.holdsNode === true;
  }

  get isDialing(): boolean {
    return this.#seeds?.isLookingUp === true || this.#targets.some(({ isBusy, link }) => isBusy && !link?.view);
  }

  get #targets(): Target[] {
    return [...(this.local ? [this.local] : []), ...this.#setAside.keys(), ...this.#remote.values()];
  }

  /** Begins the attempts that are due. @param isUrgent Whether calls fail. */
  dial(isUrgent: boolean): void {
    if (this.#isClosed) return;
    this.hasDialed = true;
    const { settings, devices } = this.#ports;
    this.local?.dial(pausesMs.local);
    if (!settings.peers) return;
    // Other machines need the node of this directory, also while this process makes no call.
    if (this.local)
      this.#stopStandingBy ??= every(devices.clock, standByEveryMs, () => this.#atDirectory!.dial(standByEveryMs));
    if (isUrgent) this.#seeds?.refresh(() => (this.#dialRemote(true), this.#chooseLinks(), this.#onChanged()));
    // No call would notice that an unused node has gone.
    if (isUrgent) for (const { link } of this.#targets) if (link?.view && !this.#choice.admits(link.view)) link.probe();
    this.#dialRemote(isUrgent);
  }

  #dialRemote(isUrgent: boolean): void {
    if (this.#isClosed) return;
    const listed = [...this.links.values()].flatMap(({ view }) => view!.nodes).filter(({ id }) => !this.links.has(id));
    const missing = new Set(listed.flatMap(({ address }) => address ?? []));
    const wanted = new Set([...missing, ...(this.#seeds?.addresses ?? [])]);
    for (const [address, { isBusy }] of this.#remote) if (!isBusy && !wanted.has(address)) this.#remote.delete(address);
    const needsAnotherNode = isUrgent && (listed.length > 0 || ![...this.links.values()].some(hasMajority));
    for (const address of wanted) {
      const view = this.#remote.get(address)?.link?.view;
      if (needsAnotherNode && view && !view.nodes.some((each) => each.address === address)) this.#vacate(address);
      const target = this.#targetAt(address);
      // An address of a load balancer may lead to another node next time.
      const isAlias = !missing.has(address) && this.links.has(target.node!);
      if (isUrgent || !isAlias) target.dial(isUrgent ? pausesMs.urgent : pausesMs.relaxed);
    }
  }

  #targetAt(address: string): Target {
    if (!this.#remote.has(address))
      this.#remote.set(
        address,
        this.#targetOf(() => this.#ports.devices.connect(address), true),
      );
    return this.#remote.get(address)!;
  }

  /** Makes room for a second connection to an address. The first stays, because it may be the best there is. */
  #vacate(address: string): void {
    this.#setAside.set(this.#remote.get(address)!, address);
    this.#remote.delete(address);
  }

  /** What has silenced one link may have silenced all, so they are probed together. */
  #doubted(target: Target): void {
    if (this.#isClosed) return;
    if (!target.link?.isSilent) return this.links.forEach((link) => link.probe());
    const address = this.#addressOf(target)!;
    if (this.#remote.get(address)?.link?.view) this.#vacate(address);
    this.#targetAt(address).dial(0);
  }

  /** A node that has only stalled responds on its old connection first. */
  #replaces(target: Target, old: Link): boolean {
    const isAtItsAddress = ([{ link }, address]: [Target, string]): boolean =>
      link === old && this.#remote.get(address) === target;
    return old.isSilent && [...this.#setAside].some(isAtItsAddress);
  }

  #addressOf(target: Target): string | undefined {
    return this.#setAside.get(target) ?? [...this.#remote].find(([, each]) => each === target)?.[0];
  }

  /** Why nodes that respond are not used. */
  get objection(): EngramError | undefined {
    const objections = this.#targets.flatMap(({ link }) => (link?.view && this.#choice.objectionTo(link.view)) ?? []);
    return this.#choice.conflict ?? objections[0];
  }

  /** Why there is no link. */
  get failure(): EngramError {
    const { local } = this;
    if (local) return local.refusal ?? this.directory!.unreachable(local.failure);
    const targets = [...this.#remote];
    const reasons = targets.map(([address, { failure }]) => `${address}: ${failure?.message ?? 'no response yet'}`);
    // One node may refuse a key that another takes, during a rotation.
    const isUndecided = targets.some(([, { failure }]) => failure === undefined);
    const refusal = isUndecided ? undefined : targets.find(([, target]) => target.refusal)?.[1].refusal;
    return new EngramError(
      refusal?.code ?? 'unavailable',
      `No node of the cluster serves this process (${[...reasons, ...this.#seeds!.failures].join('; ') || 'peers are being looked up'}).`,
      {
        hint:
          refusal?.hint ??
          'Check peers, and that nodes run there: `engram-cluster node`, or openCluster with a directory.',
      },
    );
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.directory?.beginClose();
    this.#stopStandingBy?.();
    await Promise.all([...new Set([this.#atDirectory, ...this.#targets])].map(async (target) => target?.close()));
    await this.directory?.close();
    await this.#ports.source?.close?.();
  }

  #attach(): Promise<ByteStream> {
    return this.directory!.attach(async () => {
      await this.outsider.check(this.#ports.settings.directory!);
      if (this.isVacant || this.links.size > 0) return;
      [this.isVacant, this.vacantAtMs] = [true, nowMs(this.#ports.devices.clock)];
    });
  }

  #targetOf(open: () => ByteStream | Promise<ByteStream>, isRemote: boolean): Target {
    const { settings, devices } = this.#ports;
    const secrets = isRemote ? { keys: settings.keys, encrypt: devices.encrypt } : undefined;
    const target: Target = new Target({
      clock: devices.clock,
      secrets,
      batcher: this.#batcher,
      open,
      changed: () => this.#changed(target),
      doubted: isRemote ? () => this.#doubted(target) : undefined,
    });
    return target;
  }

  #changed(target: Target): void {
    const { link } = target;
    if (!link) this.#setAside.delete(target);
    const objection = link?.view && this.#objectionTo(link.view, target);
    if (objection) return link.close(objection);
    for (const { link: old } of this.#setAside.keys())
      if (link?.view && old && this.#replaces(target, old)) old.close(new Error('its connection was lost'));
    if (link?.view) this.outsider.sees(link.view, target === this.#atDirectory);
    this.#chooseLinks();
    if (this.links.size > 0) this.isVacant = false;
    for (const each of this.#targets) this.#report(each);
    this.#onChanged();
  }

  /** The other links stay open, so that a second cluster is seen for as long as it runs. */
  #chooseLinks(): void {
    const remote = this.#targets.filter((target) => target !== this.local);
    const [seeds, listed] = [this.#seeds?.addresses ?? [], this.#ports.settings.peers?.length ?? 0];
    this.#choice.update({
      local: this.local?.link?.view,
      sightings: remote.flatMap((target) =>
        target.lastView && !this.#hasOtherName(target.lastView)
          ? { address: this.#addressOf(target)!, view: target.lastView, isLinked: target.link?.view !== undefined }
          : [],
      ),
      seeds,
      peers: listed > 1 ? listed : seeds.length,
      isAsking: this.#seeds?.isIncomplete === true || remote.some(({ node, failure }) => !node && !failure),
    });
    this.links.clear();
    for (const { link, node } of this.#targets)
      if (link?.view && this.#choice.admits(link.view) && !this.links.has(node!)) this.links.set(node!, link);
  }

  /** A refusal that no call may see, because other nodes serve or because this process only stands by. */
  #report(target: Target): void {
    const { link, node, refusal = link?.view && this.#choice.strangerError(link.view) } = target;
    if (!refusal || node === undefined || refusal.message === this.#reported.get(target)) return;
    this.#reported.set(target, refusal.message);
    this.#ports.log.error({ hint: refusal.hint }, `node ${node} cannot be used: ${refusal.message}`);
  }

  #hasOtherName({ cluster }: View): boolean {
    const wanted = this.#ports.settings.cluster;
    return wanted !== undefined && cluster !== wanted;
  }

  #objectionTo(view: View, target: Target): Error | undefined {
    const { node, hasPeers, clusterId, isRemoved } = view;
    const { peers, directory, cluster } = this.#ports.settings;
    if (view.cluster === undefined)
      return new EngramError('precondition_failed', `Node ${node} runs a release before 0.9.0.`, {
        hint: olderNodesHint,
      });
    if (this.#hasOtherName(view))
      return new EngramError(
        'precondition_failed',
        `Node ${node} belongs to the cluster ${view.cluster}, and this process names ${cluster}.`,
        {
          hint: 'Correct peers or the option cluster. To keep services apart on the same nodes, use the option prefix.',
        },
      );
    if (peers && !hasPeers)
      return new EngramError(
        // In a member's directory, the holder is a command, which ends soon.
        this.directory?.recorded.hasPeers ? 'unavailable' : 'precondition_failed',
        `A process without peers holds ${directory}, and this one has peers.`,
        {
          hint: 'Stop that process, and give all processes of a directory the same settings.',
        },
      );
    if (target === this.#atDirectory) return undefined;
    if (isRemoved) return new Error('it was removed from the cluster');
    const others = this.#targets
      .flatMap(({ link }) => (link?.view ? link : []))
      .filter((link) => link !== target.link && !this.#replaces(target, link))
      .map(({ view }) => view!);
    const isLinked = others.some((other) => other.node === node && other.clusterId === clusterId);
    return isLinked ? new Error('this process has a connection to that node') : undefined;
  }
}
