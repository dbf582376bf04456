/** One member half fails and stays so. The others must serve each other, and whoever is listed as reachable must be. */
import type { Random } from '@engram/kernel';
import { networkConditionKinds, rulesOf, setFirewall } from '@engram/kernel/internal/lasting-conditions';
import { ServiceJudge, type LastingResult } from '../../../tools/testing/service-judge.js';
import type { CreateSwimOptions } from '../src/index.js';
import { RouteWorld } from './route-world.js';

const limits = { outageMsMax: 20_000, falseClaimMsMax: 30_000, restMs: 12_000 };
const watchMsMax = 60_000;
const roundMs = 1_000;
/** More than a member with `lowLimits` takes. */
const large = new Uint8Array(30_000);
const lowLimits = { messageBytesMax: 20_000, streamBytesMax: 24_096, syncEntriesMax: 16, metadataBytesMax: 4_000 };

type Event = (sim: RouteWorld, victim: string, random: Random) => unknown;

/** What happens later, while the condition still lasts. */
const events: Readonly<Record<string, Event>> = {
  'a restart of the victim': (sim, victim) => sim.restart(victim),
  'a restart of another': (sim, victim, random) =>
    sim.restart(random.pick([...sim.nodes.keys()].filter((name) => name !== victim))),
  'a crash of another': (sim, victim, random) =>
    sim.kill(random.pick([...sim.nodes.keys()].filter((name) => name !== victim))),
  'a newcomer': (sim, _, random) => sim.add(undefined, optionsOf(random)),
  'a deploy that kills all': (sim) => [...sim.nodes.keys()].forEach((name) => sim.restart(name)),
  async 'a deploy in which all leave'(sim) {
    const names = [...sim.nodes.keys()];
    await sim.outcome(Promise.allSettled(names.map((name) => sim.node(name).leave())));
    for (const name of names) sim.restart(name);
  },
  async 'a deploy that replaces all others'(sim, victim, random) {
    const old = [...sim.nodes.keys()].filter((name) => name !== victim);
    for (let left = old.length; left > 0; left--) await sim.add(undefined, optionsOf(random));
    await sim.run(5_000);
    await sim.outcome(Promise.allSettled(old.map((name) => sim.node(name).leave())));
    for (const name of old) sim.kill(name);
  },
};

export async function lastingTrial(seed: number): Promise<LastingResult> {
  const sim = new RouteWorld(seed, seed % 3 === 0 ? 'fast' : 'lan');
  const random = sim.world.random('lasting');
  const judge = new ServiceJudge(limits, () => sim.world.nowMs);
  sim.onBroadcast = (from, to) => judge.served(`broadcasts from ${from} to ${to}`);
  for (let left = random.pick([3, 3, 3, 4, 4, 6]); left > 0; left--) await sim.add(undefined, optionsOf(random));
  await sim.run(2_000);
  const [victim, peer] = random.shuffle([...sim.nodes.keys()]) as [string, string];
  const kind = random.pick([...networkConditionKinds, 'no descriptors'] as const);
  const event = random.pick(Object.keys(events));
  let story = `${kind} at ${victim} of ${sim.nodes.size}`;
  // Open connections hide some conditions.
  if (random.chance(0.5)) probe(sim, judge);
  await sim.run(roundMs);

  if (kind === 'no descriptors') {
    const refusal = { stops: ['connect'], refuses: true } as const;
    setFirewall(sim.world, [
      { from: '*', to: victim, ...refusal },
      { from: victim, to: '*', ...refusal },
    ]);
  } else setFirewall(sim.world, rulesOf({ kind, node: victim, peer }));
  await watch(sim, judge, victim);
  if (judge.violations.length === 0) {
    story += `, and ${event}`;
    await events[event]!(sim, victim, random);
    await watch(sim, judge, victim);
  }
  if (judge.violations.length === 0) {
    story += ', after its end';
    setFirewall(sim.world, []);
    await watch(sim, judge, undefined);
  }
  return judge.result(story);
}

/** Members differ in their metadata, their limits, their presets, and in whether they remember their peers and starts. */
function optionsOf(random: Random): Partial<CreateSwimOptions> {
  const hasLowLimits = random.chance(0.3);
  const metadata = new Uint8Array(random.pick([0, 20, hasLowLimits ? 4_000 : 5_000]));
  return {
    metadata,
    ...(hasLowLimits && { protocol: lowLimits }),
    ...(random.chance(0.2) && { preset: random.pick(['fast', 'lan'] as const) }),
    ...(random.chance(0.5) && { directory: 'data' }),
  };
}

async function watch(sim: RouteWorld, judge: ServiceJudge, victim: string | undefined): Promise<void> {
  judge.noteFault();
  for (let ms = 0; ms < watchMsMax && !judge.isAtRest && judge.violations.length === 0; ms += roundMs) {
    probe(sim, judge);
    await sim.run(roundMs);
    for (const [from, to] of pairsOf(sim)) {
      const services = [`requests from ${from} to ${to}`, `broadcasts from ${from} to ${to}`];
      if (from !== victim && to !== victim) judge.checkMajority([services]);
      for (const service of services) judge.checkClaim(service, sim.reachable(from).includes(to));
    }
    for (const from of sim.nodes.keys())
      for (const to of sim.reachable(from).filter((name) => !sim.nodes.has(name)))
        judge.checkClaim(`requests from ${from} to ${to}`, true);
  }
}

function probe(sim: RouteWorld, judge: ServiceJudge): void {
  for (const [from, to] of pairsOf(sim)) {
    const service = `requests from ${from} to ${to}`;
    sim
      .node(from)
      .request(to, '')
      .then(
        () => judge.served(service),
        ({ message }: Error) => judge.failed(service, message),
      );
  }
  sendLarge(sim);
  // A broadcast that is refused shows as one that does not arrive.
  for (const node of sim.nodes.values()) node.broadcast('news', '').catch(() => undefined);
}

/** One member, in turn, sends what some do not take. That may fail, but must not keep the small calls from being served. */
function sendLarge({ nodes, world }: RouteWorld): void {
  const node = [...nodes.values()][Math.floor(world.nowMs / roundMs) % nodes.size];
  node?.query(large, { topic: 'large' }).catch(() => undefined);
  node?.broadcast('large', large).catch(() => undefined);
}

function pairsOf({ nodes }: RouteWorld): [from: string, to: string][] {
  const names = [...nodes.keys()];
  return names.flatMap((from) => names.filter((to) => to !== from).map((to): [string, string] => [from, to]));
}
