import { after, type Clock } from '@engram/kernel';
import type { ClusterHealth } from '../cluster.js';
import type { NodeStatus } from '../protocol/messages.js';
import type { Router } from './router.js';

const askEveryMs = 250;

/** Asks all linked nodes, and believes the first that has a majority. It retries like a call, so a failover raises no alarm. */
export function healthOf(router: Router, clock: Clock, timeoutMs: number): Promise<ClusterHealth> {
  return new Promise((resolve) => {
    let [isReachable, isOver] = [false, false];
    let problem: string | undefined;
    const end = (health: ClusterHealth): void => {
      isOver = true;
      cancel();
      resolve(health);
    };
    const fail = (why = problem ?? router.outage?.message ?? 'No node has responded in time.'): void =>
      end({ isReachable, hasMajority: false, canLoseNode: false, problem: why });
    const cancel = after(clock, timeoutMs, () => fail());
    const heard = (status: NodeStatus): void => {
      isReachable = true;
      problem = problemOf(status);
      if (problem === undefined && !router.outage)
        end({ isReachable, hasMajority: true, canLoseNode: status.metrics.redundancy.canLoseNode, problem });
    };
    const asked = new Set<object>();
    const ask = (): void => {
      if (isOver) return;
      const refusal = router.refusal();
      if (refusal) return fail(refusal.message);
      for (const link of router.connections.links.values()) {
        if (asked.has(link)) continue;
        asked.add(link);
        void link.call({ method: 'status' }).then(
          (status) => (asked.delete(link), heard(status)),
          () => asked.delete(link),
        );
      }
      void router.pause(askEveryMs).then(() => {
        if (!isOver) router.reconnect();
        ask();
      });
    };
    ask();
  });
}

/** One sentence, without its full stop, for each member that runs and cannot write. */
export function unwritableMembers({ roster = [] }: NodeStatus): string[] {
  return roster.flatMap(({ id, cannotWrite }) => (cannotWrite ? [`Node ${id} cannot write: ${cannotWrite}`] : []));
}

export function withoutMajorityReason({ withoutMajority, total }: NodeStatus['metrics']['partitions']): string {
  return `${withoutMajority} of ${total} partitions have no majority`;
}

export function problemOf(status: NodeStatus): string | undefined {
  const { node, failure, waitsFor } = status;
  const { isReady, hasFailed, hasQuorum, partitions } = status.metrics;
  if (failure !== undefined) return `Node ${node} has failed: ${failure}`;
  if (partitions.total === 0 || (!hasQuorum && waitsFor !== undefined))
    return `Node ${node} is not ready: it waits for: ${waitsFor}.`;
  if (!hasQuorum) return `Node ${node} reaches no majority.`;
  if (partitions.withoutMajority > 0)
    return `${[withoutMajorityReason(partitions), ...unwritableMembers(status)].join('. ')}.`;
  // A node that catches up, or whose disk has failed, still forwards calls.
  if (isReady || hasFailed || waitsFor !== undefined) return undefined;
  return `Node ${node} is stopping, or does not reach the primary of every partition.`;
}
