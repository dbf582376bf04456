/** The cluster as it is, and as it would be without one more node. */
import type { NodeId } from '@engram/kernel';
import type { Facts, NodeReport } from './facts.js';
import { isMajority, type Scene } from './service.js';

export function presentScene(facts: Facts, isSettled = false): Scene {
  const reports = new Map<NodeId, NodeReport>();
  for (const [id, node] of facts.nodes) if (node.kind === 'reached') reports.set(id, node.report);
  const ids = [...facts.nodes.keys()];
  const entrenched = new Set(
    ids.filter((id) => facts.nodes.get(id)!.kind === 'silent' && isLeased(facts, reports, id)),
  );
  const faults = new Map(ids.map((id) => [id, faultOf(facts, reports, id)]));
  return { facts, entry: facts.self, reports, entrenched, isSettled, faultOf: (node) => faults.get(node) };
}

/** If the lost node is the one that gives the account, calls go through another one. */
export function sceneWithout(present: Scene, lost: NodeId): Scene {
  const { layout, self } = present.facts;
  const voters = layout.table === undefined ? [] : layout.voters;
  const remaining = new Map(present.reports);
  remaining.delete(lost);
  const mayRelay = remaining.size > 2;
  const calls = (from: NodeId, to: NodeId): boolean => {
    const report = remaining.get(from);
    return report !== undefined && !report.uncallable.includes(to) && (mayRelay || !report.relayed.includes(to));
  };
  const reports = new Map<NodeId, NodeReport>();
  for (const [id, report] of remaining) {
    const grants = (voter: NodeId): boolean => present.entrenched.has(voter) || calls(voter, id);
    const granting = voters.filter((voter) => calls(id, voter) && grants(voter));
    const keepsQuorum = voters.length === 0 || isMajority(granting, voters);
    reports.set(id, keepsQuorum ? report : { ...report, hasQuorum: false });
  }
  const entry = lost === self ? [...reports.keys()][0] : self;
  return { ...present, entry, reports, lost, isSettled: true, faultOf: () => '' };
}

/** A voter that runs grants itself a lease. The own report is the latest, and those of others may predate a crash. */
function isLeased({ layout, self }: Facts, reports: ReadonlyMap<NodeId, NodeReport>, id: NodeId): boolean {
  if (layout.table === undefined) return false;
  if (layout.voters.includes(self) && !reports.get(self)!.leased.includes(id)) return false;
  const others = layout.voters.filter((voter) => reports.get(voter)?.leased.includes(id));
  return others.length > 0 && isMajority(layout.voters.includes(id) ? [id, ...others] : others, layout.voters);
}

function faultOf(facts: Facts, reports: ReadonlyMap<NodeId, NodeReport>, id: NodeId): string | undefined {
  const node = facts.nodes.get(id)!;
  if (facts.standing.isForming) return undefined;
  const noLease = `node ${id} holds no lease, because`;
  if (node.kind === 'absent') return `node ${id} ${node.hasLeft ? 'was stopped' : 'is down or cut off'}`;
  if (node.kind === 'silent' && isLeased(facts, reports, id))
    return `node ${id} holds a lease, but node ${facts.self} cannot call it`;
  const isWithoutLease = node.kind === 'silent' || !node.report.hasQuorum;
  if (isWithoutLease && isDeaf(facts, reports, id)) return `${noLease} the others cannot connect to its port`;
  if (node.kind === 'silent') return `node ${id} does not respond to node ${facts.self}`;
  const { hasQuorum, isInMinorityMode, disk } = node.report;
  if (!hasQuorum) return `${noLease} ${whyNoQuorum(facts, reports)}`;
  if (disk !== undefined) return `node ${id} takes no stores, because ${disk.reason}`;
  if (node.isLate === true) return `node ${id} responds late to node ${facts.self}`;
  const [caller] = callersFailing(reports, id);
  if (caller !== undefined) return `node ${caller} cannot connect to node ${id}`;
  return isInMinorityMode ? `node ${id} is in minority mode` : undefined;
}

/** Whether a node holds a lease, can write, and can be called in time by every node that holds one. Minority mode is no fault. */
export function isSound({ facts, reports }: Scene, id: NodeId): boolean {
  const node = facts.nodes.get(id);
  if (node?.kind !== 'reached' || node.isLate === true) return false;
  return node.report.hasQuorum && node.report.disk === undefined && callersFailing(reports, id).length === 0;
}

function callersFailing(reports: ReadonlyMap<NodeId, NodeReport>, id: NodeId): readonly NodeId[] {
  return [...reports].filter(([, report]) => report.hasQuorum && report.uncallable.includes(id)).map(([from]) => from);
}

/** Whether the voters that cannot call a node leave it no majority, while they have one themselves. */
function isDeaf({ layout }: Facts, reports: ReadonlyMap<NodeId, NodeReport>, id: NodeId): boolean {
  if (layout.table === undefined || layout.voters.length === 0) return false;
  const mayGrant = (voter: NodeId): boolean => {
    const report = reports.get(voter);
    return report?.hasQuorum !== true || !report.uncallable.includes(id);
  };
  return !isMajority(layout.voters.filter(mayGrant), layout.voters);
}

function whyNoQuorum({ layout }: Facts, reports: ReadonlyMap<NodeId, NodeReport>): string {
  if (layout.table !== undefined && layout.voters.length === 0) return 'the coordinator of the cluster grants it none';
  const missing = layout.table === undefined ? [] : layout.voters.filter((voter) => !reports.has(voter));
  const remedy = missing.length === 0 ? '' : ` without ${missing.toSorted().join(', ')}`;
  return `it reaches no majority of the voters${remedy}`;
}
