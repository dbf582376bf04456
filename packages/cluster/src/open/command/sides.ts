/** What `status` and `recover` make of nodes that disagree. */
import { EngramError } from '@engram/kernel';
import type { Respondent } from '../client/census.js';
import { conflictOf } from '../client/cluster-choice.js';
import type { Call, ResultOf } from '../protocol/messages.js';

const takesPart = ({ view, status }: Respondent): boolean =>
  view.clusterId !== undefined && status.failure === undefined;

/** The node that speaks for the cluster: of the latest era, with a majority if any has one, and on the largest side. */
export function bestInformed(nodes: readonly Respondent[]): Respondent {
  const ranks: readonly ((node: Respondent) => number | boolean)[] = [
    takesPart,
    ({ view }) => !view.isMinority,
    ({ view }) => view.era ?? 0,
    ({ status }) => status.metrics.hasQuorum,
    ({ status }) => status.members.filter(({ state }) => state === 'alive').length,
    ({ status }) => status.metrics.isReady,
  ];
  const [best] = nodes.toSorted((a, b) => ranks.reduce((order, rank) => order || Number(rank(b)) - Number(rank(a)), 0));
  if (best) return best;
  throw new EngramError('unavailable', 'No node of the cluster responds.', {
    hint: 'Check that the nodes run, and try again.',
  });
}

/** Whether a node holds other data than the cluster of `speaker`. */
export function isOfOtherCluster(node: Respondent, speaker: Respondent): boolean {
  if (speaker.status.members.some(({ id, state }) => id === node.view.node && state === 'alive')) return false;
  return node.view.isMinority === true || (node.view.clusterId ?? speaker.view.clusterId) !== speaker.view.clusterId;
}

/** Gives up no node that has responded. */
export async function recoverAmong(nodes: readonly Respondent[], dryRun: boolean): Promise<ResultOf<Call<'recover'>>> {
  const running = nodes.filter(takesPart).map(({ view }) => view);
  const conflict = conflictOf(running);
  if (conflict) throw conflict;
  const { call, view } = bestInformed(nodes);
  const plan = await call({ method: 'recover', dryRun: true });
  if (!plan.isNeeded) return plan;
  const cutOff = running.map(({ node }) => node).filter((node) => !plan.survivors.includes(node));
  if (cutOff.length > 0)
    throw new EngramError(
      'precondition_failed',
      `A recovery would give up nodes that are running, but cut off from ${view.node}: ${cutOff.join(', ')}.`,
      {
        hint: 'Nothing was changed. Repair the network between the nodes, or stop those that you want to give up.',
      },
    );
  return dryRun ? plan : call({ method: 'recover', dryRun });
}
