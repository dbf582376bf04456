/**
 * A cluster under load loses any of its nodes, perhaps while voters and replicas move to new ones. Survivors call `recover`,
 * one may crash meanwhile, and lost nodes may return. A write may be missing only if a report said so and no survivor had it.
 */
import type { RecoveryReport } from '../../src/index.js';
import type { SweptRun } from '../../src/testing/sweep.js';
import { keys, RecoveryWorld, type Node } from './recovery-world.js';

type Outcome = Omit<SweptRun, 'scenario' | 'seed' | 'again'>;

export async function runRecoveryTrial({
  seed,
  transcript = 0,
}: {
  seed: number;
  transcript?: number;
}): Promise<Outcome> {
  const world = await RecoveryWorld.formed(seed, 2 + (seed % 5));
  const facts: Record<string, number> = {};
  const violations = await play(world, (fact) => (facts[fact] = 1)).then(
    () => [],
    (error: Error) => [error.message],
  );
  const lines = transcript > 0 ? world.transcript().slice(-transcript) : [];
  return { hash: world.hash(), violations, voidBecause: [], facts, lines };
}

async function play(world: RecoveryWorld, note: (fact: string) => void): Promise<void> {
  const random = world.world.random('recovery');
  const anyOf = <Item>(items: readonly Item[]): Item => items[random.below(items.length)]!;
  const runUnderLoad = async (ms: number, until = (): boolean => false): Promise<void> => {
    for (let left = ms; left > 0 && !until(); left -= 250) {
      const node = world.running.length > 0 && anyOf(world.running);
      if (node) (random.below(4) > 0 ? world.write(node, anyOf(keys)) : world.takeToken(node)).catch(() => undefined);
      await world.run(Math.min(left, 250), until);
    }
  };
  const isChanging = ({ node }: Node): boolean =>
    node?.driver.core?.vote?.state.previousVoters !== undefined ||
    node?.driver.map()?.table.some(({ moving }) => moving) === true;

  for (let rounds = 1 + random.below(2); rounds > 0; rounds--) {
    const spared = anyOf(world.running);
    for (let more = random.below(3); more > 0; more--) world.addNode();
    await runUnderLoad(random.below(13_000), () => world.running.some(isChanging));
    await world.run(random.below(30));
    if (world.running.some(isChanging)) note('a change was half done');

    const lost = world.running.filter((node) => node !== spared && random.below(4) > 0);
    for (const node of lost) node.kill('power');
    const held = new Map(world.running.filter(({ node }) => node).map((node) => [node, node.state]));
    for (const node of held.keys()) if (random.below(5) === 0) node.restart();
    for (const node of lost) if (random.below(4) === 0) node.restart('empty');
    if (random.below(2) === 0) world.addNode();
    await runUnderLoad(7_000);
    const copies = new Map(
      [...held].map(([node, state]) => [node, keys.flatMap((key) => Object.keys(state.totals(key)))]),
    );

    const doubtful = new Set<number>();
    let hasBegun = false;
    for (const node of world.running) {
      node.diskSyncMs = anyOf([1, 1, 30]);
      node.onWarning = (message, details) => {
        if (!message.startsWith('recovering')) return;
        const { partitions, values } = details as RecoveryReport;
        for (const partition of [...partitions.behind, ...partitions.gone]) doubtful.add(partition);
        hasBegun = true;
        note(`recovered with values ${values}`);
      };
    }
    const callers = [spared, ...world.running.filter(() => random.below(3) === 0)];
    const calls = callers.map((node) => node.within((handle) => handle.recover()));
    for (const call of calls) call.catch(() => undefined);
    await runUnderLoad(10_000, () => hasBegun);
    if (hasBegun && random.below(2) === 0) {
      note('crashed meanwhile');
      await world.run(random.below(anyOf([20, 200, 1_500])));
      const victim = anyOf(world.running);
      victim.kill('power');
      await runUnderLoad(random.below(2_000));
      if (victim === spared || random.below(2) === 0) victim.restart();
      else lost.push(victim);
      await runUnderLoad(7_000);
    } else await world.settle(calls[0]!, 190_000);
    const survivors = world.running.filter(({ node }) => node?.driver.core);
    await world.recover(anyOf(survivors));

    const kept = new Set(world.running.flatMap((node) => copies.get(node) ?? []));
    const { driver } = survivors[0]!.node!;
    world.excuse({ stateOf: (key) => (doubtful.has(driver.partitionOf(key as never)) ? 'behind' : 'whole') }, kept);
    for (const node of world.nodes) node.diskSyncMs = 1;
    const recovered = world.running;
    for (const node of lost) if (!node.isAlive && random.below(2) === 0) node.restart();
    await runUnderLoad(7_000);
    if (lost.some(({ node }) => node?.failure)) note('a lost node returned');
    await world.expectWorking(recovered);
  }
}
