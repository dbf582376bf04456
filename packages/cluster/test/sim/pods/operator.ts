/** What an operator does after the loss of a majority. */
import type { RecoveryReport } from '../../../src/index.js';
import type { Ledger } from '../../../src/testing/ledger.js';
import type { Orchestrator } from '../../../src/testing/orchestrator/orchestrator.js';
import type { Cluster } from '../../../src/testing/simulate-cluster.js';
import type { PodMachine } from './pod-clients.js';

/** The pods must have stayed the same for this long. */
const quietMs = 11_000;
/** A node that has just started needs a minute to report a lost majority. */
const reportMs = 70_000;

/** Calls `recover` on a survivor, and again if a crash interrupts it. If no pod has met the cluster, founds a new one and resolves to undefined. */
export async function recoverPods(
  cluster: Cluster<Ledger>,
  orchestrator: Orchestrator<PodMachine>,
  onInterrupted: () => void,
): Promise<RecoveryReport | undefined> {
  const isBusy = (): boolean => orchestrator.pods.some(({ phase }) => phase !== 'running');
  for (let attempt = 0; attempt < 50; attempt++) {
    await cluster.run(60_000, () => !isBusy());
    if (await cluster.run(quietMs, isBusy)) continue;
    const survivors = cluster.nodes.filter(({ node }) => node?.driver.recovery.clusterId() !== undefined);
    if (survivors.length === 0) return foundAgain(cluster, orchestrator);
    const isReported = (): boolean => survivors.some(({ node }) => node?.lostMajority);
    await cluster.run(reportMs, () => isReported() || isBusy(), 100);
    if (isBusy()) continue;
    const wasReported = isReported();
    const survivor = cluster.world.random('operator').pick(survivors);
    // A rollout that went on at once would stop the node that has to report.
    orchestrator.isPaused = true;
    const { node } = survivor;
    let isOver = false;
    const recovered = survivor.within(() => node!.recover()).finally(() => (isOver = true));
    recovered.catch(() => undefined);
    await cluster.run(61_000, () => isOver || survivor.node !== node);
    orchestrator.isPaused = false;
    if (!isOver && survivor.node === node) throw new Error(`the recovery on ${survivor.id} takes over a minute`);
    try {
      if (isOver && !wasReported && (await recovered).isNeeded)
        throw new Error('no node has reported the lost majority');
      if (isOver) return await recovered;
    } catch (error) {
      if (!(error as Error).message.endsWith('failed during the recovery.')) throw error;
    }
    onInterrupted();
  }
  throw new Error('the pods do not come to rest');
}

async function foundAgain(cluster: Cluster<Ledger>, { pods }: Orchestrator<PodMachine>): Promise<undefined> {
  const { optionsOf } = cluster.program;
  const founder = pods[0]!;
  cluster.program.optionsOf = (machine) => ({ ...optionsOf(machine), expect: 1 });
  founder.stop(cluster.nowMs);
  const isFounded = await cluster.run(60_000, () => founder.machine!.node?.driver.map() !== undefined);
  cluster.program.optionsOf = optionsOf;
  if (!isFounded) throw new Error(`${founder.machine!.id} waits for ${founder.machine!.node?.waitsFor}`);
}
