/** Divides the spaces into groups whose calls meet the same, so that the work does not grow with their number. */
import type { NodeId, SpaceId } from '@engram/kernel';
import type { NodeReport, SpaceGroup } from './facts.js';
import type { Scene, Subject } from './service.js';

/** Spaces that are alike. `partition` is the first of their partitions. */
export interface CountedSubject extends Subject {
  readonly replicas: readonly NodeId[];
  /** The partitions whose ordinary spaces these are: those with an index and no policy of their own, and new ones. */
  readonly partitions: number[];
  spaces: number;
  readonly names: SpaceId[];
}

/** Each partition is described by the first of its replicas that has reported its spaces. */
export function subjectsOf({ facts: { layout, self }, reports }: Scene): CountedSubject[] {
  const groupsByNode = new Map([...reports].map(([id, report]) => [id, groupsByPartition(report)]));
  const unledByNode = new Map([...reports].map(([id, report]) => [id, new Set(report.unled)]));
  const subjects = new Map<string, CountedSubject>();
  const partitions = layout.table === undefined ? layout.partitions : layout.table.length;
  for (let partition = 0; partition < partitions; partition++) {
    const placement = layout.table?.[partition];
    const replicas = placement ? [placement.primary, ...placement.followers] : [self];
    const place = `${replicas.join()} ${unledByNode.get(replicas[0]!)?.has(partition)}`;
    const subjectOf = (policy: Subject['policy'], unindexedOn: readonly NodeId[]): CountedSubject =>
      subjects.getOrInsertComputed(`${place} ${policy.ack} ${policy.partitionPolicy} ${unindexedOn.join()}`, () => ({
        partition,
        replicas,
        policy,
        unindexedOn,
        partitions: [],
        spaces: 0,
        names: [],
      }));
    const source = replicas.find((node) => reports.get(node)?.spaces !== undefined);
    let ordinary = source === undefined ? 0 : (reports.get(source)!.spaces!.counts[partition] ?? 0);
    const groupsOn = (node: NodeId): readonly SpaceGroup[] => groupsByNode.get(node)?.get(partition) ?? [];
    for (const { policy, isUnindexed, spaces, names } of source === undefined ? [] : groupsOn(source)) {
      const unindexedOn = isUnindexed ? replicas.filter((node) => lacksIndex(groupsOn(node))) : [];
      const subject = subjectOf(policy, unindexedOn);
      subject.spaces += spaces;
      subject.names.push(...names);
      ordinary -= spaces;
    }
    const subject = subjectOf({}, []);
    subject.partitions.push(partition);
    subject.spaces += Math.max(0, ordinary);
  }
  return [...subjects.values()];
}

/** The nodes that lack the index of some space in a partition. */
export function unindexedIn({ reports }: Scene, partition: number): NodeId[] {
  return [...reports].flatMap(([id, report]) => (lacksIndex(groupsByPartition(report).get(partition) ?? []) ? id : []));
}

function lacksIndex(groups: readonly SpaceGroup[]): boolean {
  return groups.some(({ isUnindexed }) => isUnindexed);
}

function groupsByPartition({ spaces }: NodeReport): ReadonlyMap<number, readonly SpaceGroup[]> {
  return Map.groupBy(spaces?.groups ?? [], ({ partition }) => partition);
}
