import { backoffMs } from '@engram/kernel/internal/timing';
import { comparePositions } from '../../core/shipping/epoch-history.js';
import { candidatesAmong, Failover } from '../../core/log/failover.js';
import type { ReplicaReport } from '../../core/log/replica-set.js';
import type { Promotions } from './promotions.js';
import type { ReplicaLinks } from './replica-links.js';
import type { LogSettings } from './settings.js';
import type { ShippingDriver } from './shipping-driver.js';

const pauseMsMin = 10;
const pauseMsMax = 300;
const diskCheckMs = 500;

/** The option `autoPromote`: a replica takes the place of a lost primary, and a primary that closes or cannot write hands over. */
export class AutoPromotions {
  readonly #settings: LogSettings;
  readonly #links: ReplicaLinks;
  readonly #driver: ShippingDriver;
  readonly #promotions: Promotions;
  #isClosing = false;

  constructor(settings: LogSettings, links: ReplicaLinks, driver: ShippingDriver, promotions: Promotions) {
    this.#settings = settings;
    this.#links = links;
    this.#driver = driver;
    this.#promotions = promotions;
  }

  /** Runs until the log closes. A follower loses its primary when their stream closes or has been silent for two seconds. */
  async watch(): Promise<void> {
    const driver = this.#driver;
    if (!this.#settings.autoPromote || this.#isClosing) return;
    driver.isCandidate = true;
    void this.#watchDisk();
    while (await driver.changes.until(() => driver.primary === undefined)) {
      if (!this.#isWatching) return;
      await this.#findPrimary();
    }
  }

  /** If this replica is the primary, it has the best follower promoted. It must have drained its appends. */
  async handOver(): Promise<void> {
    const { id, autoPromote, replicas } = this.#settings;
    const driver = this.#driver;
    this.#isClosing = true;
    driver.isCandidate = false;
    if (!autoPromote || driver.changes.ended || !driver.report().isPrimary) return;
    const reports = await this.#promotions.survey();
    const successor = candidatesAmong(reports).find(({ isVoter }) => isVoter);
    if (successor && driver.primary === id && replicas.canElect(reports))
      await this.#links.ask(successor.id, { kind: 'take-over' });
  }

  get #isWatching(): boolean {
    return !this.#isClosing && !this.#driver.changes.ended;
  }

  /** A primary whose disk is full, slow or hangs still sends heartbeats, so its followers would never replace it. */
  async #watchDisk(): Promise<void> {
    const { id, replicas } = this.#settings;
    const driver = this.#driver;
    const isUseless = (): boolean =>
      this.#isWatching && driver.primary === id && (!driver.canWrite || driver.disk.isSlow);
    while (this.#isWatching) {
      await driver.changes.sleep(diskCheckMs);
      if (!isUseless()) continue;
      const reports = await this.#promotions.survey();
      if (!isUseless()) continue;
      // This primary can ask nobody to take over. Its followers elect another once they have lost it.
      if (!driver.canWrite && !this.#links.reachesMajority) driver.closeStreams();
      // A slow disk is better than none, and no worse than another slow one.
      const able = reports.filter((one) => one.isVoter && isSound(one) && (one.hasFastDisk || !driver.canWrite));
      const [successor] = candidatesAmong(able);
      if (!successor || !replicas.canElect(able)) continue;
      // A successor first gets all entries of this replica. Shipping them needs an open epoch, and the files that have them.
      const { position, isPrimary } = driver.report();
      const isBehind = comparePositions(successor.position, position) < 0;
      const canShip = isPrimary && driver.descriptors.problem === undefined;
      if (!isBehind || !canShip) await this.#links.ask(successor.id, { kind: 'take-over' });
    }
  }

  async #findPrimary(): Promise<void> {
    const { id, replicas, clock, random } = this.#settings;
    const driver = this.#driver;
    const failover = new Failover(replicas, id);
    const isOver = (): boolean => !this.#isWatching || driver.primary !== undefined;
    for (let rounds = 0; !isOver(); rounds++) {
      const reports = await this.#promotions.survey();
      if (!isOver() && failover.isDue(reports, clock.now())) await this.#promotions.attempt(reports);
      const pauseMs = backoffMs(rounds, pauseMsMin, pauseMsMax) * (0.5 + random.float() / 2);
      await driver.changes.until(isOver, pauseMs);
    }
  }
}

/** A replica of release 0.9.0 tells only by its candidacy that it can write. */
const isSound = ({ isImpaired, isCandidate }: ReplicaReport): boolean => !(isImpaired ?? !isCandidate);
