import { Driver, EngramError, parseClusterId, type Instant, type NodeId } from '@engram/kernel';
import { ReplicationCore, type ReplicationEffect } from '../../core/index.js';
import { Headroom } from '../../core/log/headroom.js';
import { LogShipping, type ShippingEffect, type ShippingEvent } from '../../core/log/log-shipping.js';
import { storageId, type ReplicaReport } from '../../core/log/replica-set.js';
import { witnessOfLoss } from '../../core/log/resumption.js';
import { checksum } from '../log-directory.js';
import { Appends } from './appends.js';
import { Changes } from './changes.js';
import type { Connection } from './connection.js';
import { DescriptorShortage, isDescriptorShortage } from './descriptor-shortage.js';
import { DiskPace } from './disk-pace.js';
import { messageOf } from './errors.js';
import { FormatGate } from './format-gate.js';
import { keepAlive } from './keep-alive.js';
import type { LogStorage } from './log-storage.js';
import type { ReplicaLinks } from './replica-links.js';
import type { LogSettings } from './settings.js';

type EffectOf<Kind> = Extract<ReplicationEffect, { kind: Kind }>;

const fenceTimeoutMs = 10_000;
const saveAgainMs = 500;

/** Runs the shipping core for one partition that has no store and no coordinator. */
export class ShippingDriver {
  readonly appends = new Appends(() => keepAlive(this.#settings));
  readonly headroom = new Headroom();
  readonly changes: Changes;
  readonly gate: FormatGate;
  readonly disk: DiskPace;
  readonly descriptors: DescriptorShortage;
  /** Undefined until the replica has joined its log. */
  core: ReplicationCore | undefined;
  /** Why the state could not be saved, or the entries for a follower could not be read. */
  problem: string | undefined;
  /** Whether this replica was the primary before its restart, and the others have yet to confirm its log. */
  isResuming = false;
  /** Whether this replica is fencing the others, or opening the epoch that it has won. */
  isElecting = false;
  /** Whether this replica promotes itself when the primary is lost. */
  isCandidate = false;
  /** How this replica is known to have lost entries, until it has caught up. */
  loss: string | undefined;
  readonly #settings: LogSettings;
  readonly #storage: LogStorage;
  readonly #links: ReplicaLinks;
  readonly #streams = new Map<number, Connection>();
  /** Open snapshots that skip only trimmed entries. The core also asks for one if it cannot read the log. */
  readonly #soundSnapshots = new Set<number>();
  #driver: Driver<ShippingEvent, ShippingEffect> | undefined;
  #shipping: LogShipping | undefined;
  #lastStream = 0;
  #lastGrant: EffectOf<'replica-fenced'> | undefined;
  /** The end of a primary's log when this replica, not a voter, began to follow it. */
  #catchUp: { readonly epoch: number; readonly seq: number } | undefined;

  constructor(settings: LogSettings, storage: LogStorage, links: ReplicaLinks) {
    this.#settings = settings;
    this.#storage = storage;
    this.#links = links;
    this.changes = new Changes(settings.clock);
    this.disk = new DiskPace(settings.clock);
    this.descriptors = new DescriptorShortage(settings, this.changes);
    storage.onDescriptorShortage = (error) => this.descriptors.note(error);
    this.gate = new FormatGate(settings, storage, this.changes);
  }

  start(): void {
    const { id, replicas, random, clock, tuning } = this.#settings;
    const { replica, replay, logId, wal } = this.#storage;
    const self = { clusterId: parseClusterId(logId!), nodeId: id, storageId };
    const start = { records: [], entries: [], nextLsn: wal.recovery.nextLsn, replay };
    this.core = new ReplicationCore(self, random, checksum, start, { ...tuning.shipping, partitions: 1 });
    // A simulated host may give each opening the same random numbers.
    const settings = { ...this.#settings, random: random.fork(`appends ${clock.now()}`) };
    this.#shipping = new LogShipping(this.core, replica, settings, this.headroom);
    this.#driver = new Driver(this.#shipping, clock, (effect) => this.#perform(effect));
    void this.gate.run(this.#links, () => this.#useFormat3());
    // No lease is needed: a fenced primary commits nothing, and readers see only what is committed.
    this.dispatch({ kind: 'lease', validUntil: Number.MAX_SAFE_INTEGER as Instant });
    const { epoch } = replica.lineage;
    if (!this.#mustRenew && (epoch !== replica.promisedEpoch || replicas.ownerOf(epoch) !== id)) return;
    if (replicas.ids.length === 1) this.assign(replica.promisedEpoch);
    else this.isResuming = !replicas.isInterim(epoch);
  }

  #useFormat3(): void {
    this.dispatch({ kind: 'format-3-in-use' });
    if (this.#settings.replicas.ids.length > 1) void this.#storage.commitMark.keep(this.changes);
  }

  /** Gives up the vote of this replica, as if its directory were empty, if the reports prove that it has lost entries. */
  checkForLoss(reports: readonly ReplicaReport[]): void {
    const witness = witnessOfLoss(this.#settings.replicas, this.report(), reports);
    if (witness) this.#noteLoss(witness.id, 'it is being refilled');
  }

  #noteLoss(witness: NodeId, remedy: string): void {
    this.loss = `this directory has lost entries that ${witness} got from it, as an older copy would; ${remedy}`;
    this.#storage.isVoter = false;
    void this.#save();
  }

  /** Whether this replica is the primary, and its log ends in an epoch that it cannot take up again. */
  get #mustRenew(): boolean {
    const { reign, lineage, promisedEpoch } = this.#storage.replica;
    const { id, replicas } = this.#settings;
    return !reign && replicas.ownerOf(promisedEpoch) === id && replicas.isRenewal(lineage.epoch, promisedEpoch);
  }

  /** The replica that accepts appends, if it is this one or is connected. */
  get primary(): NodeId | undefined {
    const { id, replicas } = this.#settings;
    if (this.isResuming) return this.#storage.isVoter ? id : undefined;
    const { reign, following, promisedEpoch } = this.#storage.replica;
    const epoch = this.#mustRenew ? promisedEpoch : (reign ?? following)?.epoch;
    return epoch === undefined || replicas.isInterim(epoch) ? undefined : replicas.ownerOf(epoch);
  }

  /** False while the disk is full or hangs, or no file can be opened. */
  get canWrite(): boolean {
    return !this.#storage.isFull && !this.disk.isStalled && this.descriptors.problem === undefined;
  }

  get #isImpaired(): boolean {
    return !this.canWrite || !this.#links.reachesMajority;
  }

  report(): ReplicaReport {
    const { id, founder } = this.#settings;
    const { logId, replica, committed, isVoter } = this.#storage;
    const { promisedEpoch: promised, position, reign } = replica;
    return {
      id,
      logId: this.core && logId,
      founder,
      promised,
      position,
      committed,
      isVoter,
      isPrimary: !!reign,
      hasPrimary: this.primary !== undefined || this.isElecting || this.#storage.isGrowing,
      isCandidate: this.isCandidate && this.canWrite,
      hasFastDisk: this.disk.isFast,
      isImpaired: this.#isImpaired,
    };
  }

  /** Makes the owner of the epoch the primary. If that is this replica, it must have won the epoch. */
  assign(epoch: number): void {
    this.dispatch({ kind: 'assignments-changed', entries: [this.#settings.replicas.assignment(epoch)] });
  }

  /** Resolves when the promise to refuse lower epochs is durable. */
  async fence(epoch: number): Promise<ReplicaReport> {
    const { replica, isVoter } = this.#storage;
    this.#lastGrant = undefined;
    this.promise(epoch);
    const grant = (): EffectOf<'replica-fenced'> | undefined =>
      this.#lastGrant?.epoch === epoch ? this.#lastGrant : undefined;
    await this.changes.until(() => grant() !== undefined || replica.promisedEpoch !== epoch, fenceTimeoutMs);
    const granted = grant();
    if (granted) return { ...this.report(), position: granted.position, isVoter };
    throw new Error(replica.promisedEpoch > epoch ? 'another promotion has fenced it' : 'it cannot write to its disk');
  }

  /** @param peer Set if this replica has opened the connection. */
  attach(connection: Connection, peer?: NodeId): void {
    const stream = ++this.#lastStream;
    this.#streams.set(stream, connection);
    connection.receiver = {
      message: (bytes) => this.dispatch({ kind: 'stream-received', stream, bytes }),
      progress: () => this.dispatch({ kind: 'stream-receiving', stream }),
      closed: () => this.#streams.delete(stream) && this.dispatch({ kind: 'stream-closed', stream }),
    };
    this.dispatch(peer ? { kind: 'stream-opened', peer, stream } : { kind: 'stream-accepted', stream });
  }

  closeStreamTo(peer: NodeId): void {
    const stream = this.core?.streamTo(peer);
    if (stream !== undefined) this.#streams.get(stream)?.close();
  }

  closeStreams(): void {
    for (const connection of this.#streams.values()) connection.close();
  }

  dispatch(event: ShippingEvent): void {
    if (!this.#driver || this.changes.ended) return;
    try {
      this.#driver.dispatch(event);
      this.#followPromise();
    } catch (cause) {
      return this.#fail(cause);
    }
    if (!this.#storage.isVoter) this.#noteCatchUp();
    this.changes.notify();
  }

  /** Resolves when the appends of this replica, and those that it has taken as the primary, have their results. */
  async drain(): Promise<void> {
    await this.changes.until(() => this.appends.size === 0);
    this.dispatch({ kind: 'drain' });
    await this.changes.until(() => this.#shipping?.isDrained !== false);
  }

  stop(reason: Error): void {
    this.#driver?.stop();
    this.changes.end(reason);
    this.appends.refuseGathered(reason);
    this.closeStreams();
  }

  #fail(cause: unknown): void {
    const message = (this.problem = `the log has stopped: ${messageOf(cause)}`);
    const hint = 'Check the disk, then close the log and open it again.';
    this.stop(new EngramError('log_failed', message, { cause, hint }));
    this.appends.failAll(new EngramError('log_failed', message, { cause, hint, details: { indeterminate: true } }));
  }

  promise(epoch: number): void {
    this.dispatch({ kind: 'fence-replicas', partition: 0, epoch, nodes: [this.#settings.id] });
  }

  /** An epoch names its primary, so a follower derives the assignment from its promise. */
  #followPromise(): void {
    const { id, replicas } = this.#settings;
    const { promisedEpoch: epoch, entry } = this.#storage.replica;
    if (epoch > (entry?.epoch ?? 0) && replicas.ownerOf(epoch) !== id)
      this.#driver!.dispatch({ kind: 'assignments-changed', entries: [replicas.assignment(epoch)] });
  }

  /** A primary's log has every committed entry that the lost disk of this replica can have acknowledged. */
  #noteCatchUp(): void {
    const { reign, following, primarySeq, durable } = this.#storage.replica;
    if (following && following.epoch !== this.#catchUp?.epoch)
      this.#catchUp = { epoch: following.epoch, seq: primarySeq };
    if (!(reign?.open || (following && durable >= this.#catchUp!.seq))) return;
    this.#storage.isVoter = true;
    this.loss = undefined;
    void this.#save();
  }

  #perform(effect: ShippingEffect): void {
    switch (effect.kind) {
      case 'append-log':
        return this.#append(effect);
      case 'append-concluded':
        this.appends.conclude(effect.serial, effect.outcome);
        if (this.appends.size === 0) this.changes.notify();
        return;
      case 'persist-replica':
        return void this.#save().then(() => this.dispatch({ kind: 'replica-persisted', id: effect.id }));
      case 'read-log':
        void this.#read(effect);
        return;
      case 'log-unreadable':
        return void (this.problem = effect.reason);
      case 'open-stream':
        return void this.#links
          .ask(effect.peer, { kind: 'stream' }, (connection) => this.attach(connection, effect.peer))
          .then((report) => report ?? this.dispatch({ kind: 'stream-open-failed', peer: effect.peer }));
      case 'send-stream':
        return this.#streams.get(effect.stream)?.send(effect.bytes, effect.hasMore);
      case 'close-stream':
        return this.#streams.get(effect.stream)?.close();
      case 'replica-fenced':
        if (effect.granted) this.#lastGrant = effect;
        return;
      case 'fenced-by-epoch': {
        const { replicas } = this.#settings;
        const { epoch, promised } = effect;
        if (effect.hasLostEntries) this.#noteLoss(effect.by, 'promote a replica to refill it');
        // This primary has forgotten a later epoch of its own term, and must not open that again.
        return this.promise(replicas.isRenewal(epoch, promised) ? replicas.afterTerm(epoch) : promised);
      }
      case 'open-snapshot':
        if (effect.seq! < this.#storage.first.seq) this.#soundSnapshots.add(effect.id);
        return;
      case 'read-snapshot':
        return this.dispatch(
          this.#soundSnapshots.has(effect.id)
            ? { kind: 'snapshot-read', id: effect.id, bytes: this.#storage.snapshot(), next: '' }
            : { kind: 'snapshot-read-failed', id: effect.id, message: 'it would skip entries' },
        );
      case 'close-snapshot':
        return void this.#soundSnapshots.delete(effect.id);
      case 'merge-snapshot':
        this.#storage.mergeSnapshot(effect.bytes);
        return this.dispatch({ kind: 'snapshot-merged', id: effect.id });
      case 'finish-snapshot':
        return this.#settings.clock.soon(() => this.#finishSnapshot(effect.id));
      default:
      // The other effects serve a store or a coordinator.
    }
  }

  #append({ id, entries }: EffectOf<'append-log'>): void {
    this.disk.began();
    this.#storage.wal.append(entries, { now: true }).then(
      ({ first }) => {
        this.disk.ended();
        this.#storage.appended(entries, first);
        this.dispatch({ kind: 'log-appended', id, first });
      },
      (error: EngramError) => {
        this.disk.ended();
        if (error.code === 'log_failed') return this.#fail(error);
        this.appends.diskError = error;
        this.dispatch({ kind: 'log-append-failed', id, indeterminate: false, message: error.message });
      },
    );
  }

  /** The core takes a failed read for damage, so a read that lacks a descriptor waits for one. */
  async #read({ id, from, entriesMax }: EffectOf<'read-log'>): Promise<void> {
    while (!this.changes.ended) {
      try {
        return this.dispatch({ kind: 'log-read', id, ...(await this.#storage.read(from, entriesMax)) });
      } catch (error) {
        if (!isDescriptorShortage(error))
          return this.dispatch({ kind: 'log-read-failed', id, message: messageOf(error) });
      }
      await this.changes.until(() => this.descriptors.problem === undefined);
    }
  }

  #finishSnapshot(id: number): void {
    const before = this.#storage.replica.durable;
    this.dispatch({ kind: 'snapshot-merged', id });
    if (this.#storage.replica.durable > before) this.#storage.skipped();
  }

  /** Resolves when the state is durable, or when the driver has stopped. */
  async #save(): Promise<void> {
    while (!this.changes.ended) {
      try {
        await this.#storage.save();
        if (!this.changes.ended) this.problem = undefined;
        return;
      } catch (error) {
        this.problem = messageOf(error);
        await this.changes.sleep(saveAgainMs);
      }
    }
  }
}
