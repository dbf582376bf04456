import { EngramError, nowMs, type NodeId } from '@engram/kernel';
import { backoffMs } from '@engram/kernel/internal/timing';
import type { Position } from '../../core/index.js';
import type { Request } from '../../core/log/call-messages.js';
import { comparePositions } from '../../core/shipping/epoch-history.js';
import { highestPromise, type ReplicaReport } from '../../core/log/replica-set.js';
import { resumptionOf, wasReclaiming } from '../../core/log/resumption.js';
import { messageOf } from './errors.js';
import type { LogStorage } from './log-storage.js';
import type { ReplicaLinks } from './replica-links.js';
import type { LogSettings } from './settings.js';
import type { ShippingDriver } from './shipping-driver.js';

/** How long a promotion goes on without progress. */
const patienceMs = 5_000;
const pauseMsMax = 500;
/** How long a restarted primary that has heard from a majority waits for the rest. With all, it skips no position. */
const graceMs = 200;
/** How long a primary that restarts during a promotion leaves it to another replica, whose promotion it may be. */
const rivalMs = 1_000;

/**
 * Joins a log, and makes this replica its primary, by the rules of `ReplicaSet`.
 *
 * ```text
 * report ─▶ catch up with a primary ─▶ fence ─▶ nobody is ahead: open the epoch, and commit its first entry
 *    ▲                                   └────▶ ship: the most advanced replica opens an interim epoch ─┐
 *    └──────────────────────────────────────────────────────────────────────────────────────────────────┘
 * ```
 */
export class Promotions {
  /** Whether this replica expects to become the first primary of a new log. */
  isFounding = false;
  readonly #settings: LogSettings;
  readonly #storage: LogStorage;
  readonly #links: ReplicaLinks;
  readonly #driver: ShippingDriver;
  #promotion: Promise<void> | undefined;

  constructor(settings: LogSettings, storage: LogStorage, links: ReplicaLinks, driver: ShippingDriver) {
    this.#settings = settings;
    this.#storage = storage;
    this.#links = links;
    this.#driver = driver;
  }

  /** Starts the driver once the replica has joined. A new log gets its first primary when all replicas have. */
  async start(): Promise<void> {
    const { id, founder, replicas } = this.#settings;
    const { changes } = this.#driver;
    const { isGrowing } = this.#storage;
    this.isFounding = isGrowing || (founder === id && this.#storage.replica.durable === 0);
    for (let tries = 0, hasJoined = !!this.#storage.logId; !hasJoined && !changes.ended; tries++) {
      hasJoined = await this.#join();
      if (!hasJoined) await this.#pause(tries);
    }
    if (!changes.ended) this.#driver.start();
    if (this.#driver.isResuming) await this.#resume();
    else if (wasReclaiming(replicas, this.#driver.report(), this.#storage.replica.lineage.steps)) {
      await changes.sleep(rivalMs);
      await this.#reclaim();
    }
    if (isGrowing) await this.#grow();
    for (let tries = 0; this.isFounding && !changes.ended; tries++) {
      const reports = await this.survey(false);
      if (reports.some(({ position }) => position.seq > 0)) break;
      if (replicas.areAll(reports) && (await this.#elect(reports, false))) break;
      await this.#pause(tries);
    }
    this.isFounding = false;
    changes.notify();
  }

  /** A log that had no replicas becomes their primary once all have joined it. */
  async #grow(): Promise<void> {
    const { replicas } = this.#settings;
    for (let tries = 0; !this.#driver.changes.ended; tries++) {
      const reports = await this.survey(false);
      if (reports.some(({ isPrimary, promised }) => isPrimary && !replicas.isInterim(promised))) break;
      if (replicas.areAll(reports) && (await this.attempt(reports))) break;
      await this.#pause(tries);
    }
    this.isFounding = false;
  }

  promote(): Promise<void> {
    return (this.#promotion ??= this.#promote().finally(() => (this.#promotion = undefined)));
  }

  /** One round of a promotion. Resolves to whether this replica has become the primary. */
  async attempt(reports: readonly ReplicaReport[]): Promise<boolean> {
    const { id, replicas } = this.#settings;
    if (!replicas.canElect(reports)) return false;
    const epoch = highestPromise(reports);
    const primary = reports.find(({ isPrimary, promised }) => isPrimary && promised === epoch);
    const isFollowing = this.#storage.replica.following?.epoch === epoch || replicas.isInterim(epoch);
    const catchesUp = primary && primary.id !== id && isFollowing && !primary.isImpaired;
    if (catchesUp && !(await this.#reach(primary.position))) return false;
    // A promotion that has begun since the reports must not be interrupted.
    return this.#storage.replica.promisedEpoch <= epoch && this.#elect(reports, false);
  }

  async respond(request: Request, from: NodeId): Promise<ReplicaReport> {
    const driver = this.#driver;
    if (driver.changes.ended) throw driver.changes.ended;
    // What the dead process has sent must not arrive after this response.
    if (request.kind === 'report' && request.isResuming === true) driver.closeStreamTo(from);
    if (request.kind !== 'stream') driver.dispatch({ kind: 'peer-back', peer: from });
    if (request.kind !== 'report' && !driver.core) throw new Error('it is new, and has yet to reach all replicas');
    if (request.kind === 'fence') return driver.fence(request.epoch);
    if (request.kind === 'report') await this.#syncEntriesOf(from);
    if (request.kind === 'take-over') {
      if (!driver.isCandidate) throw new Error('it is closing too');
      await this.attempt(await this.survey());
    }
    if (request.kind === 'ship') {
      const reports = await this.survey();
      // A late request must not depose the primary of a later promotion.
      if (highestPromise(reports) === request.epoch) await this.#elect(reports, true);
    }
    return driver.report();
  }

  /** A restarted primary must also learn of its entries that are on their way to this disk. */
  async #syncEntriesOf(primary: NodeId): Promise<void> {
    const { replica } = this.#storage;
    const { epoch, seq } = replica.lineage;
    if (replica.isIdle || replica.reign || this.#settings.replicas.ownerOf(epoch) !== primary) return;
    const isSynced = await this.#driver.changes.until(() => replica.isIdle || replica.durable >= seq, patienceMs);
    if (!isSynced) throw new Error('it cannot write to its disk');
  }

  async #join(): Promise<boolean> {
    const { id, founder, replicas } = this.#settings;
    const reports = await this.#links.askEach({ kind: 'report' });
    for (const other of reports)
      if (!other.logId && other.founder !== founder)
        this.#links.noteMismatch(other.id, { reason: `its option primary is ${other.founder}, not ${founder}` });
    if (!replicas.admit(id, reports)) return false;
    // A candidate may have won and lost its disk during the first round. Those that it fenced tell so in the second.
    const admission = replicas.admit(id, await this.#links.askEach({ kind: 'report' }));
    if (!admission || this.#driver.changes.ended) return false;
    this.#driver.problem = await this.#driver.gate.join(admission).then(() => undefined, messageOf);
    return this.#driver.problem === undefined;
  }

  /** Takes up the role that this replica had before its restart. A call of `promote` takes over from it. */
  async #resume(): Promise<void> {
    const { id, replicas } = this.#settings;
    const driver = this.#driver;
    const { replica, wal } = this.#storage;
    const { promisedEpoch } = replica;
    const others = new Map<NodeId, ReplicaReport>();
    let isAsking = true;
    const ask = async (other: NodeId): Promise<void> => {
      for (let tries = 0; isAsking; tries++) {
        const report = await this.#links.ask(other, { kind: 'report', isResuming: true });
        if (report?.logId) return (others.set(other, report), driver.changes.notify());
        await this.#pause(Math.min(tries, 3));
      }
    };
    for (const other of replicas.ids) if (other !== id) void ask(other);
    const next = () => resumptionOf(replicas, driver.report(), [...others.values()]);
    const isOver = (): boolean => !!driver.changes.ended || replica.promisedEpoch !== promisedEpoch;
    await driver.changes.until(() => isOver() || next().kind !== 'wait');
    await driver.changes.until(() => isOver() || others.size === replicas.ids.length - 1, graceMs);
    isAsking = false;
    if (!isOver()) {
      driver.checkForLoss([...others.values()]);
      const step = next();
      if (step.kind === 'follow') driver.promise(step.epoch);
      // A full disk cannot open an epoch.
      else if (step.kind === 'lead') driver.assign(wal.status().state === 'full' ? promisedEpoch : step.epoch);
      else await this.#reclaim();
    }
    driver.isResuming = false;
  }

  /** Promotes this replica, unless another one is promoted first. */
  async #reclaim(): Promise<void> {
    const { id, replicas } = this.#settings;
    const driver = this.#driver;
    const { replica, wal } = this.#storage;
    const isOver = (): boolean =>
      !!driver.changes.ended || (!!replica.reign && !replicas.isInterim(replica.reign.epoch));
    for (let tries = 0; !isOver(); tries++) {
      const reports = await this.survey();
      const epoch = highestPromise(reports);
      const isRival = (promised: number): boolean => replicas.ownerOf(promised) !== id && !replicas.isInterim(promised);
      if (isRival(epoch)) return epoch > replica.promisedEpoch ? driver.promise(epoch) : undefined;
      const primary = reports.find(({ isPrimary, promised }) => isPrimary && promised === epoch);
      if (replicas.canElect(reports) && wal.status().state !== 'full' && !this.#promotion) {
        const hasCaughtUp = !primary || (await this.#reach(primary.position));
        if (hasCaughtUp && !isOver() && replica.promisedEpoch <= epoch) await this.#elect(reports, false);
      }
      if (!isOver()) await this.#pause(tries);
    }
  }

  async #promote(): Promise<void> {
    const { id, replicas, clock } = this.#settings;
    const { changes } = this.#driver;
    const { replica } = this.#storage;
    let deadlineMs = nowMs(clock) + patienceMs;
    for (let tries = 0; ; tries++) {
      const reports = await this.survey();
      const before = replica.durable;
      const { refusal } = this.#storage;
      if (refusal) throw new EngramError(refusal.code, `${id} was not promoted: ${refusal.message}`);
      if (this.#driver.core && replicas.canElect(reports)) {
        const epoch = highestPromise(reports);
        const primary = reports.find(({ isPrimary, promised }) => isPrimary && promised === epoch);
        if (primary?.id === id && !replicas.isInterim(epoch) && this.#driver.primary === id) {
          if (await this.#commitEpoch(epoch)) return;
        } else if (!primary || (await this.#reach(primary.position))) {
          if (await this.#elect(reports, false)) return;
        }
        // A long catch-up must leave time for the next round, but rival candidates must not go on for ever.
        const hasAdvanced = replica.durable > before || replicas.isInterim(replica.promisedEpoch);
        if (hasAdvanced && tries < 16) deadlineMs = nowMs(clock) + patienceMs;
      }
      if (changes.ended) throw changes.ended;
      if (nowMs(clock) >= deadlineMs) throw this.#notPromoted(reports);
      await this.#pause(tries);
    }
  }

  /** The reports of the replicas that have joined. */
  async survey(isUrgent = this.#settings.autoPromote): Promise<ReplicaReport[]> {
    const { replicas } = this.#settings;
    const all = await this.#ask({ kind: 'report' }, replicas.ids, isUrgent, (some) => replicas.canElect(some));
    const reports = all.filter(({ logId }) => logId);
    this.#driver.checkForLoss(reports);
    return reports.map((one) => (one.id === this.#settings.id && this.#driver.loss ? this.#driver.report() : one));
  }

  /** An urgent round does not wait for the timeout of a replica that the promotion can do without. */
  #ask(
    request: Request,
    ids: readonly NodeId[],
    isUrgent: boolean,
    areEnough: (reports: readonly ReplicaReport[]) => boolean,
  ): Promise<ReplicaReport[]> {
    if (!isUrgent) return this.#links.askEach(request, ids);
    const isOwn = ({ id }: ReplicaReport): boolean => id === this.#settings.id;
    return this.#links.askEnough(request, ids, (reports) => reports.some(isOwn) && areEnough(reports));
  }

  /** Fences the replicas that have reported. Resolves to whether this one has become the primary. */
  async #elect(reports: readonly ReplicaReport[], isInterim: boolean): Promise<boolean> {
    const { id, replicas } = this.#settings;
    if (this.#driver.isElecting) return false;
    // Without voters, as in a growing log, a promotion needs all replicas. So it can wait until they have taken format 3.
    if (!reports.some(({ isVoter }) => isVoter) && replicas.ids.length > 1 && !this.#driver.gate.isOpen) return false;
    this.#driver.isElecting = true;
    try {
      const epoch = replicas.nextEpoch(id, [...reports, this.#driver.report()], isInterim);
      const ids = reports.map((report) => report.id);
      const areEnough = (some: readonly ReplicaReport[]): boolean => replicas.areFencedEnough(some, reports);
      const fenced = await this.#ask({ kind: 'fence', epoch }, ids, this.#settings.autoPromote, areEnough);
      const own = fenced.find((report) => report.id === id);
      if (!own || !areEnough(fenced)) return false;
      const best = replicas.mostAdvanced(own, replicas.withoutImpaired(id, fenced));
      if (best === own) this.#driver.assign(epoch);
      else if (!isInterim) await this.#links.ask(best.id, { kind: 'ship', epoch });
      return best === own && (await this.#commitEpoch(epoch));
    } finally {
      this.#driver.isElecting = false;
    }
  }

  async #commitEpoch(epoch: number): Promise<boolean> {
    const { replica } = this.#storage;
    const reigns = (): boolean => replica.reign?.epoch === epoch;
    const acked = (): number => [...(replica.reign?.cursors.values() ?? [])].reduce((sum, one) => sum + one.acked, 0);
    return (await this.#whileAdvancing(acked, () => !reigns() || replica.reign!.committed > 0)) && reigns();
  }

  #reach(position: Position): Promise<boolean> {
    const { replica } = this.#storage;
    return this.#whileAdvancing(
      () => replica.durable,
      () => comparePositions(replica.position, position) >= 0,
    );
  }

  async #whileAdvancing(progress: () => number, isDone: () => boolean): Promise<boolean> {
    for (;;) {
      const before = progress();
      if (await this.#driver.changes.until(isDone, patienceMs)) return true;
      if (progress() <= before) return false;
    }
  }

  #pause(tries: number): Promise<void> {
    return this.#driver.changes.sleep(backoffMs(tries, 10, pauseMsMax) * (0.5 + this.#settings.random.float()));
  }

  #notPromoted(reports: readonly ReplicaReport[]): EngramError {
    const { id, replicas } = this.#settings;
    const joining = replicas.ids.filter(
      (other) => !this.#links.problems.has(other) && !reports.some((one) => one.id === other && one.isVoter),
    );
    const reasons = [
      ...this.#links.describeProblems(),
      ...joining.map((other) => `${other} began with an empty directory and has not caught up`),
    ];
    const why = reasons.join('; ') || 'another promotion interfered, or a disk takes no writes';
    return new EngramError('unavailable', `${id} was not promoted: ${why}`, {
      hint: 'A promotion needs a majority of replicas that have their data, or all replicas. Start them, and call promote() again.',
    });
  }
}
