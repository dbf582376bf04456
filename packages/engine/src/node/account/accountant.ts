/** Gathers the facts for the account of what works. */
import { formationBlocker, type Membership } from '@engram/cluster/internal/membership';
import { copiesWantedOf, isKeptOutside, type ClusterDriver, type PlacementView } from '@engram/cluster/internal/node';
import { nowMs, type Clock, type NodeId } from '@engram/kernel';
import { sleep } from '@engram/kernel/node';
import type { SpacePolicy } from '@engram/memory';
import { accountOf, readinessOf, type Account, type Readiness } from '../../core/account/account.js';
import type { Facts, NodeFacts, NodeReport } from '../../core/account/facts.js';
import type { Engine } from '../engine/index.js';
import type { PeerRequests } from '../requests/index.js';
import { assumedReport, encodeReport, ownReport, type ReportingNode } from './node-report.js';
import { answerMs, PeerReports, reportMethod, type PeerAnswer } from './peer-reports.js';
import { hasQuorumNow, standingOf, whyNoMap, type StandingParts } from './standing.js';

export interface AccountantParts {
  readonly engine: StandingParts['engine'] & ReportingNode['engine'] & Pick<Engine, 'staleReason'>;
  readonly membership: Membership;
  readonly placement: PlacementView;
  /** Absent where there is no other node to ask. */
  readonly peers?: {
    readonly driver: Pick<ClusterDriver, 'answerCall' | 'core' | 'leads' | 'links'>;
    readonly requests: Pick<PeerRequests, 'probe'>;
    readonly clock: Clock;
    /** Whether the router would call a node. */
    isCalled(node: NodeId): boolean;
  };
}

/** A handover or a late renewal of a lease ends within this time, and calls are held meanwhile. So neither counts as a fault. */
const leadWithinMs = 500;
const leadCheckEveryMs = 50;

export class Accountant {
  readonly #parts: AccountantParts;
  readonly #reports: PeerReports | undefined;
  /** Callers share the work that is under way. */
  readonly #accounts = new Map<number, Promise<Account>>();
  #looking: Promise<readonly number[]> | undefined;

  constructor(parts: AccountantParts) {
    this.#parts = parts;
    const { peers } = parts;
    this.#reports = peers && new PeerReports(peers.requests, peers.clock);
    peers?.driver.answerCall(reportMethod, async () => {
      const response = encodeReport(ownReport(this.#parts, await this.#unled()));
      return { outcome: 'answered', response, metadata: undefined };
    });
  }

  /**
   * Asks the other nodes, and gives the account. It takes a round trip, or about two seconds if a node hangs.
   *
   * @param waitMs Nodes that have not responded by then count as this node knows them.
   */
  account(waitMs = 2 * answerMs): Promise<Account> {
    return this.#accounts.getOrInsertComputed(waitMs, () =>
      this.#account(waitMs).finally(() => this.#accounts.delete(waitMs)),
    );
  }

  async #account(waitMs: number): Promise<Account> {
    const asked = this.#others().filter((node) => this.#isCalled(node));
    const [answers, unled] = await Promise.all([this.#reports?.of(asked, waitMs), this.#unled()]);
    const own = ownReport(this.#parts, unled);
    const self = this.#parts.engine.nodeId;
    const nodes = new Map<NodeId, NodeFacts>([[self, { kind: 'reached', report: own }]]);
    const reports = [own, ...(answers?.values() ?? [])].filter((answer) => typeof answer === 'object');
    const leased = new Set(reports.flatMap((report) => report.leased));
    for (const node of this.#others()) nodes.set(node, this.#factsOf(node, own, answers?.get(node), leased.has(node)));
    return accountOf({ self, standing: standingOf(this.#parts), layout: this.#layout(), nodes });
  }

  /** The readiness of the account alone, for which no other node is asked. */
  readiness({ isStopping = false, policy }: ReadinessQuestion = {}): Readiness {
    return readinessOf(standingOf(this.#parts, isStopping), policy);
  }

  #others(): NodeId[] {
    const { placement, engine } = this.#parts;
    return (placement.map()?.roster ?? []).map(({ id }) => id).filter((id) => id !== engine.nodeId);
  }

  #isCalled(node: NodeId): boolean {
    const { peers, membership } = this.#parts;
    return peers?.isCalled(node) ?? membership.stateOf(node) === 'alive';
  }

  #factsOf(node: NodeId, own: NodeReport, answer: PeerAnswer | undefined, renewsLease: boolean): NodeFacts {
    const { membership, engine } = this.#parts;
    if (!this.#isCalled(node)) return { kind: 'absent', hasLeft: membership.stateOf(node) === 'left' };
    const isOnlyLate = renewsLease && !own.uncallable.includes(node) && !own.unheard.includes(node);
    if (answer === 'silent' && !isOnlyLate) return { kind: 'silent' };
    const report = typeof answer === 'object' ? answer : assumedReport(own, engine.nodeId, membership.node(node));
    return { kind: 'reached', report, isLate: answer === 'silent' };
  }

  #unled(): Promise<readonly number[]> {
    return (this.#looking ??= this.#lookForUnled().finally(() => (this.#looking = undefined)));
  }

  /** The partitions of this primary for which it does not act within `leadWithinMs`. */
  async #lookForUnled(): Promise<readonly number[]> {
    const { placement, engine, peers } = this.#parts;
    if (peers === undefined) return [];
    const isUnled = (partition: number): boolean =>
      placement.map()?.table[partition]?.primary === engine.nodeId && !peers.driver.leads(partition);
    const endsAtMs = nowMs(peers.clock) + leadWithinMs;
    let unled = [...(placement.map()?.table.keys() ?? [])].filter(isUnled);
    while (unled.length > 0 && hasQuorumNow(placement) && nowMs(peers.clock) < endsAtMs) {
      await sleep(peers.clock, leadCheckEveryMs);
      unled = unled.filter(isUnled);
    }
    return unled;
  }

  #layout(): Facts['layout'] {
    const { engine, membership, placement } = this.#parts;
    const map = placement.map();
    if (map !== undefined) {
      const { table, policies, voters } = map;
      return {
        table,
        voters: isKeptOutside(map) ? [] : voters.map(({ id }) => id),
        copiesWanted: copiesWantedOf(map),
        policy: { ack: policies.ack, partitionPolicy: policies.partitionPolicy },
        runsAlone: false,
        mayChange: placement.coordinator?.problem === undefined,
      };
    }
    const { partitions, nodeId, staleReason, withoutPrimary } = engine;
    const policy = { ack: 'local', partitionPolicy: withoutPrimary?.cluster?.policy ?? 'majority' } as const;
    const cause =
      membership.mode === 'single' ? staleReason : (formationBlocker(membership) ?? whyNoMap(membership, placement));
    if (cause !== undefined) return { partitions, policy, cause };
    const table = Array.from({ length: partitions }, () => ({ primary: nodeId, followers: [] }));
    return { table, voters: [], copiesWanted: 1, policy, runsAlone: true, mayChange: false };
  }
}

interface ReadinessQuestion {
  /** Whether the server is about to stop. */
  readonly isStopping?: boolean;
  /** That of the spaces that are written. @default 'majority' */
  readonly policy?: SpacePolicy['partitionPolicy'];
}
