import { after, EngramError, type Clock, type ClusterId, type Random } from '@engram/kernel';
import type { Address, RequestId, SwimCore, SwimEffect, SwimEvent } from '../../core/index.js';
import { seedsPerJoin } from '../../core/membership/seed-contacts.js';
import { noCommonVersion } from '../../core/requests/call-errors.js';
import { sourceName, type FailedSeed, type ResolvedSeeds, type Seeds, type SeedProgress } from './seeds.js';
import type { Joined } from '../swim-node.js';

type JoinFinished = Extract<SwimEffect, { kind: 'join-finished' }>;

export interface SeedDriverParts {
  readonly cluster: ClusterId;
  readonly core: SwimCore;
  readonly seeds: Seeds;
  /** The peers from before a restart. They are hints, so no join fails because of them. */
  readonly knownPeers: readonly Address[];
  /** A join waits for every seed, and a name without an address counts as a seed that does not respond. */
  readonly isStrict: boolean;
  readonly clock: Clock;
  readonly random: Random;
  readonly isAlone: () => boolean;
  readonly dispatch: (event: SwimEvent) => void;
  readonly request: (eventOf: (request: RequestId) => SwimEvent) => Promise<JoinFinished>;
  readonly onFailed: (failure: FailedSeed) => void;
}

/** What a join has found so far. */
interface Findings {
  readonly contacted: Set<Address>;
  /** The reason for each seed that has not answered. */
  readonly failed: Map<string, string>;
  isSeed: boolean;
}

const pending = 'no response yet';
const unresolved = /cannot be resolved|was not resolved within/;
/** Errors of a seed that is not running, or has not joined yet. Any other error comes from a process that refuses this node. */
const notThere = /^(ECONNREFUSED|EHOSTUNREACH|EHOSTDOWN|ENETUNREACH|ETIMEDOUT|not-joined)$|^no response within/;
/** Errors that the other ports of the host would probably have too, each after a long wait. */
const silence = /^(EHOSTUNREACH|EHOSTDOWN|ENETUNREACH|ETIMEDOUT)$|^no response within/;

/** Resolves the seeds for the core, and joins through each as soon as its address is known. */
export class SeedDriver {
  readonly #parts: SeedDriverParts;
  #knownPeers: readonly Address[];
  #isRefreshing = false;
  #isRefreshingAgain = false;
  #isStopped = false;

  constructor(parts: SeedDriverParts) {
    this.#parts = parts;
    this.#knownPeers = parts.knownPeers;
  }

  /** Passes the current addresses of the seeds to the core. */
  async resolve(signal?: AbortSignal, progress?: SeedProgress): Promise<ResolvedSeeds> {
    const resolved = await this.#parts.seeds.resolve(signal, progress);
    if (this.#isStopped) return resolved;
    this.#parts.dispatch({ kind: 'seeds-resolved', addresses: resolved.addresses });
    for (const failure of resolved.failed) this.#parts.onFailed(failure);
    return resolved;
  }

  /** Resolves in the background. Only one such resolution runs at a time, because the source may be slow. */
  refresh(): void {
    this.#isRefreshingAgain = this.#isRefreshing;
    if (this.#isRefreshing) return;
    this.#isRefreshing = true;
    void this.resolve().finally(() => {
      this.#isRefreshing = false;
      if (this.#isRefreshingAgain && !this.#isStopped) this.refresh();
    });
  }

  async join(further: readonly string[] | undefined): Promise<Joined> {
    const { core, clock, random, seeds, request, isStrict } = this.#parts;
    const knownPeers = this.#knownPeers;
    // The node takes part before any lookup, or it would refuse the nodes that start together with it.
    await request((id) => ({ kind: 'join', request: id, seeds: [], knownPeers }));
    this.#knownPeers = [];
    if (further) seeds.setFurther(further);

    const findings: Findings = { contacted: new Set(), failed: new Map(), isSeed: false };
    let cancelGrace: (() => void) | undefined;
    await new Promise<unknown>((resolve, reject) => {
      // Once the join has succeeded, the remaining addresses get a few round trips. Their syncs go on afterwards.
      const succeed = (): void => {
        if (!isStrict) cancelGrace ??= after(clock, core.options.timeoutMs / 2, () => resolve(undefined));
      };
      const contact = async (address: Address): Promise<JoinFinished> => {
        this.#checkJoined();
        const answer = await request((id) => ({ kind: 'join', request: id, seeds: [address] }));
        if (answer.contacted.length === 0) return answer;
        findings.contacted.add(address);
        succeed();
        return answer;
      };
      const asked = this.#askSeeds(findings, contact).then(() => mayBeFirst(findings, isStrict) && succeed());
      Promise.all([asked, ...random.shuffle(knownPeers).slice(0, seedsPerJoin).map(contact)]).then(resolve, reject);
    }).finally(() => cancelGrace?.());
    return this.#outcome(findings);
  }

  stop(): void {
    this.#isStopped = true;
    this.#parts.seeds.stop();
  }

  async #askSeeds(findings: Findings, contact: (address: Address) => Promise<JoinFinished>): Promise<void> {
    const { failed } = findings;
    const contacts = new Map<string, Promise<unknown>>();
    const ask = async (address: Address): Promise<void> => {
      failed.set(address, pending);
      const answer = await contact(address);
      findings.isSeed ||= answer.isSeed === true;
      if (answer.failed[0]) failed.set(address, answer.failed[0].reason);
      else failed.delete(address);
    };
    const { isSeed } = await this.resolve(undefined, {
      order: (items) => this.#parts.random.shuffle(items),
      lookingUp: (seed) => failed.set(seed, pending),
      failed: ({ seed, reason }) => failed.set(seed, reason),
      found(seed, hosts) {
        if (!contacts.has(seed)) failed.delete(seed);
        for (const addresses of hosts) {
          const key = addresses.join();
          if (contacts.has(key) || contacts.size >= seedsPerJoin) continue;
          const asking = addresses.length === 1 ? ask(addresses[0]!) : askRange(addresses, findings, ask);
          // It is awaited only after the last lookup.
          asking.catch(() => undefined);
          contacts.set(key, asking);
        }
      },
    });
    findings.isSeed ||= isSeed;
    await Promise.all(contacts.values());
    if (this.#isStopped) this.#checkJoined();
  }

  /** A lookup that ends after a leave must not make the node join again. */
  #checkJoined(): void {
    const { core } = this.#parts;
    if (this.#isStopped || core.phase !== 'joined')
      throw new EngramError('shutting_down', `${core.self().id} has left or was closed during its join`);
  }

  #outcome(findings: Findings): Joined {
    const { cluster, core, isAlone, isStrict } = this.#parts;
    const contacted = [...findings.contacted];
    const failed = [...findings.failed].map(([seed, reason]) => ({ seed, reason }));
    if (contacted.length > 0 || !isAlone() || mayBeFirst(findings, isStrict)) return { contacted, failed };
    const { lastStranger } = core.peers;
    if (lastStranger && failed.some(({ reason }) => reason === 'other-version')) throw noCommonVersion(lastStranger);
    throw new EngramError(
      'unavailable',
      `${core.self().id} joined ${cluster} alone, because no seed responded: ${failed.map(({ seed, reason }) => `${seed} (${reason})`).join(', ')}`,
      {
        hint: 'The node keeps trying. Check the peers, that their TCP ports are open, and that they have the same cluster name and keys. A node that may be the first of its cluster must be in its own list of peers. Each cluster on a machine needs its own range of ports.',
        details: { failed },
      },
    );
  }
}

/** Asks the ports of one host in turn until a member answers. It asks two at a time, so that one hung process hides no other. */
function askRange(
  addresses: readonly Address[],
  { contacted, failed }: Findings,
  ask: (address: Address) => Promise<void>,
): Promise<unknown> {
  const unasked = [...addresses];
  const askInTurn = async (): Promise<void> => {
    while (unasked.length > 0 && !addresses.some((address) => contacted.has(address))) {
      const address = unasked.shift()!;
      await ask(address);
      if (silence.test(failed.get(address) ?? '')) return;
    }
  };
  return Promise.all([askInTurn(), askInTurn()]);
}

/**
 * All nodes of a cluster share their seeds. The first to start finds only itself running, a name without records, or seeds
 * that accept its cluster name and key, and are about to join.
 */
function mayBeFirst({ failed, isSeed }: Findings, isStrict: boolean): boolean {
  const isStarting = isSeed || [...failed.values()].includes('not-joined');
  return [...failed].every(([seed, reason]) =>
    unresolved.test(reason)
      ? isStarting || (!isStrict && (seed !== sourceName || /(ENOTFOUND|ENODATA)$/.test(reason)))
      : isStarting && notThere.test(reason),
  );
}
