import type { NodeId } from '@engram/kernel';
import { backoffMs } from '@engram/kernel/internal/timing';
import type { Changes } from './changes.js';
import type { LogStorage } from './log-storage.js';
import type { ReplicaLinks } from './replica-links.js';
import type { LogSettings } from './settings.js';

const pauseMsMin = 100;
const pauseMsMax = 2_000;

/**
 * Which replicas run a program that was written for release 0.6.0 or an earlier one. Such a program relies on a follower that
 * refuses appends, and on a trim that affects one replica and needs all of them.
 *
 * An opening is in legacy mode until it uses an option or a call that those releases refuse. Each replica tells its mode to the
 * others, and they store it. So a replica that is away keeps the protection of its mode.
 *
 * Invariant: while a replica knows of one in legacy mode, it drops entries only at its own program's call, and only those that all
 * replicas have.
 */
export class LegacyMode {
  /** Whether this opening is in legacy mode. */
  isOn: boolean;
  readonly #settings: LogSettings;
  readonly #storage: LogStorage;
  readonly #changes: Changes;
  /** The replicas whose mode has just changed. Connections overtake each other, so that news may be out of date. */
  readonly #unconfirmed = new Set<NodeId>();
  /** The replicas that have said that they are not in legacy mode. Release 0.7.0 says nothing. */
  readonly #laterPeers = new Set<NodeId>();
  #isUnsaved = false;

  constructor(settings: LogSettings, storage: LogStorage, changes: Changes) {
    this.isOn = settings.hasLegacyOptions;
    this.#settings = settings;
    this.#storage = storage;
    this.#changes = changes;
  }

  /** The replicas that were in legacy mode when they were last heard, including this one. */
  get replicas(): NodeId[] {
    const others = [...this.#storage.legacyPeers];
    return this.isOn ? [this.#settings.id, ...others] : others;
  }

  /** A replicated cursor shows that the program is a later one, even if this replica has yet to make a call that says so. */
  get refusesForwarding(): boolean {
    const storage = this.#storage;
    return this.isOn && storage.ledger.cursorsUpTo(storage.knownCommitted).size === 0;
  }

  /** Whether nothing shows a later program, which would expect an error in place of a gap, and trims that reach all replicas. */
  get isUndisputed(): boolean {
    return this.refusesForwarding && this.#laterPeers.size === 0;
  }

  /** The program has made a call that release 0.6.0 lacks. */
  end(): void {
    if (!this.isOn) return;
    this.isOn = false;
    this.#changes.notify();
  }

  /** Notes the mode in a request or a response. @param said Undefined from a replica of release 0.7.0. */
  heard(id: NodeId, said: boolean | undefined): void {
    if (said === false) this.#laterPeers.add(id);
    else this.#laterPeers.delete(id);
    const isLegacy = said === true;
    const { legacyPeers } = this.#storage;
    if (legacyPeers.has(id) === isLegacy) return;
    if (isLegacy) legacyPeers.add(id);
    else legacyPeers.delete(id);
    this.#unconfirmed.add(id);
    this.#isUnsaved = true;
    this.#changes.notify();
  }

  /** Runs until the driver stops. */
  async run(links: ReplicaLinks): Promise<void> {
    const { id, replicas } = this.#settings;
    for (const other of replicas.ids) if (other !== id) void this.#announce(links, other);
    await this.#keepSaved();
  }

  /** Exchanges modes after each change at either end. Followers have no other reason to talk to each other. */
  async #announce(links: ReplicaLinks, to: NodeId): Promise<void> {
    const changes = this.#changes;
    let told: boolean | undefined;
    let failures = 0;
    const isDue = (): boolean => told !== this.isOn || this.#unconfirmed.has(to);
    while ((await changes.until(isDue)) && !changes.ended) {
      const { isOn } = this;
      this.#unconfirmed.delete(to);
      const report = await links.reportOf(to);
      told = report && isOn;
      if (!report) await changes.sleep(backoffMs(failures++, pauseMsMin, pauseMsMax));
    }
  }

  async #keepSaved(): Promise<void> {
    const changes = this.#changes;
    const storage = this.#storage;
    while ((await changes.until(() => this.#isUnsaved && storage.logId !== undefined)) && !changes.ended) {
      this.#isUnsaved = false;
      try {
        await storage.save();
      } catch {
        this.#isUnsaved = true;
        await changes.sleep(pauseMsMax);
      }
    }
  }
}
