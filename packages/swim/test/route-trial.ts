import type { EngramError } from '../src/index.js';
import { checkNoneLeftOut, checkReachable } from './reachable-check.js';
import { RouteWorld } from './route-world.js';

interface Asked {
  readonly line: string;
  outcome: 'pending' | 'answered' | 'may have run' | 'has not run';
}

/**
 * Members send requests and messages while links, ports and protocols fail and come back. Returns the violations of the
 * guarantees of a call, and of the promise that a reachable member answers.
 */
export async function routeTrial(seed: number): Promise<string[]> {
  const sim = await RouteWorld.start(3 + (seed % 4), seed, seed % 2 === 0 ? 'lan' : 'fast');
  const { network } = sim.world;
  const random = sim.world.random('trial');
  const names = [...sim.nodes.keys()];
  const nodes = [...sim.nodes.values()];
  const violations: string[] = [];
  const asked: Asked[] = [];
  const faults: ((name: string, other: string) => void)[] = [
    (name) => network.disturb('*', name, { streamRefuse: 1 }),
    (name) => network.disturb('*', name, { streamHang: 1 }),
    (name) => network.disturb(name, '*', { streamRefuse: 1 }),
    (name) => sim.blockTcp(name),
    (name) => sim.blockUdp(name),
    (name, other) => sim.cutLink(name, other),
    (name, other) => network.block([name], [other]),
    (name, other) => network.disturb(name, other, { streamReset: 0.05, streamLoseReply: 0.1, loss: 0.2 }),
    () => network.heal(),
  ];
  const call = (from: string, to: string): void => {
    const text = String(asked.length);
    const entry: Asked = { line: `${from} > ${to}: ${text}`, outcome: 'pending' };
    asked.push(entry);
    const node = sim.node(from);
    const work = random.chance(0.7) ? node.request(to, text, { timeoutMs: 3_000 }) : node.send(to, text);
    work.then(
      (answer) => {
        entry.outcome = 'answered';
        if (answer && String(answer) !== to) violations.push(`${entry.line} was answered by ${String(answer)}`);
      },
      ({ details }: EngramError) => {
        entry.outcome = details['mayHaveRun'] === false ? 'has not run' : 'may have run';
      },
    );
  };
  for (let step = 0; step < 100; step++) {
    const [name, other] = random.shuffle(names) as [string, string];
    if (random.chance(0.08)) random.pick(faults)(name, other);
    else call(name, other);
    await sim.run(1 + random.below(300));
  }
  violations.push(...(await checkReachable(nodes, (ms) => sim.run(ms))));

  network.heal();
  await sim.run(40_000);
  violations.push(...checkNoneLeftOut(nodes), ...judge(asked, sim.received));
  for (const name of names) if (sim.reachable(name).length < names.length) violations.push(`${name} misses a member`);
  return violations;
}

function* judge(asked: readonly Asked[], received: readonly string[]): Generator<string> {
  const lines = new Set(asked.map(({ line }) => line));
  for (const line of received) if (!lines.has(line)) yield `${line} was never sent`;
  for (const { line, outcome } of asked) {
    const runs = received.filter((other) => other === line).length;
    const isRight = { pending: false, answered: runs === 1, 'may have run': runs <= 1, 'has not run': runs === 0 };
    if (!isRight[outcome]) yield `${line} is ${outcome}, and arrived ${runs} times`;
  }
}
