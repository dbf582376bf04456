import { BroadcastWorld, type Life } from './broadcast-world.js';

interface Sent {
  readonly by: Life;
  readonly atMs: number;
}

export interface TrialResult {
  readonly violations: readonly string[];
  readonly deliveries: number;
  readonly gaps: number;
  readonly hash: string;
}

/**
 * Members broadcast and update large metadata through crashes, joins, leaves, pauses, cuts and broken connections.
 * Every fourth seed has a cut that outlasts the log, and every third a member that only gossips.
 */
export async function broadcastTrial(seed: number): Promise<TrialResult> {
  const sim = await BroadcastWorld.start(3 + (seed % 5), { seed, preset: seed % 2 === 0 ? 'lan' : 'fast' });
  const { world, names } = sim;
  const random = world.random('trial');
  const hasLongCut = seed % 4 === 0;
  const pausedUntilMs = new Map<string, number>();
  const leaving = new Set<Life>();
  const sent: Sent[] = [];
  const violations: string[] = [];
  const restart = (name: string): void => {
    world.node(name).kill(random.pick(['process', 'power'] as const));
    world.node(name).restart();
  };
  const faults: ((name: string) => unknown)[] = [
    restart,
    () => sim.add(),
    (name) => sim.cutOff(name),
    (name) => world.network.block([name], [random.pick(names)]),
    (name) => world.network.disturb(name, '*', { loss: 0.2, streamReset: 0.1, streamLoseReply: 0.1, streamHang: 0.1 }),
    (name) => world.network.disturb('*', name, { delay: 400, duplicate: 0.2, streamRefuse: 0.5 }),
    (name) => {
      const ms = 1 + random.below(7_000);
      pausedUntilMs.set(name, world.nowMs + ms);
      world.node(name).pause(ms);
    },
    (name) => {
      leaving.add(sim.life(name));
      void sim.life(name).node?.leave();
      world.at(world.nowMs + 3_000, () => restart(name));
    },
    () => world.network.heal(),
    () => world.network.heal(),
  ];
  if (seed % 3 === 0) sim.add('core');
  const metadata = new MetadataWatch(violations);
  const act = (step: number): void => {
    metadata.look(names.map((name) => sim.life(name)));
    if (hasLongCut && step === 75) sim.cutOff(random.pick(names));
    const life = sim.life(random.pick(names));
    if (leaving.has(life) || world.nowMs <= (pausedUntilMs.get(life.name) ?? 0)) return;
    if (random.chance(0.2)) void life.node?.setMetadata(new Uint8Array(random.pick([20, 200, 200])).fill(step));
    for (let count = random.chance(0.01) ? 200 : 1; life.node && count > 0; count--) {
      const number = sent.push({ by: life, atMs: world.nowMs }) - 1;
      life.node
        .broadcast('t', String(number).padEnd(400))
        .catch((error: Error) => violations.push(`${life.name}: ${error.message}`));
    }
    if (random.chance(0.12)) random.pick(faults)(life.name);
  };
  let atMs = world.nowMs;
  for (let step = 0; step < 150; step++) {
    world.at(atMs, () => act(step));
    atMs += hasLongCut && step === 85 ? 70_000 : 1 + random.below(200);
  }
  world.at(atMs, () => world.network.heal());
  await sim.run(atMs - world.nowMs + 50_000);

  const running = names.map((name) => sim.life(name)).filter(({ node }) => node);
  for (const life of sim.lives) violations.push(...judge(life, sent, running));
  for (const { name, node } of running)
    if (node!.metrics().queued.broadcasts > 0) violations.push(`${name} still has broadcasts queued`);
  metadata.expectCurrent(running);
  const heard = sim.lives.flatMap((life) => life.heard);
  const gaps = heard.filter(({ text }) => text === undefined).length;
  if (gaps > 0 && !hasLongCut) violations.push('broadcasts were dropped without a long cut');
  return { violations, deliveries: heard.length - gaps, gaps, hash: world.hash() };
}

/** A process gets the broadcasts since its start once and in order, or is told in their place that it missed some. */
function* judge(life: Life, sent: readonly Sent[], running: readonly Life[]): Generator<string> {
  const numbers = life.heard.flatMap(({ text }) => (text === undefined ? [] : [Number(text)]));
  if (new Set(numbers).size < numbers.length) yield `${life.name} got a broadcast twice`;
  if (numbers.some((number) => sent[number]!.by === life)) yield `${life.name} got its own broadcast`;
  if (!life.node) return;
  for (const origin of new Set(sent.map(({ by }) => by))) {
    if (origin.name === life.name) continue;
    const owed = [...sent.keys()].filter(
      (number) => sent[number]!.by === origin && sent[number]!.atMs > life.startedAtMs,
    );
    let [last, wasTold] = [-1, false];
    const skipped = (before: number): number | undefined =>
      wasTold ? undefined : owed.find((number) => number > last && number < before);
    for (const { from, text } of life.heard) {
      if (text === undefined) wasTold ||= from === origin.name;
      if (text === undefined || sent[Number(text)]!.by !== origin) continue;
      const number = Number(text);
      if (number < last || skipped(number) !== undefined) yield `${life.name} got ${number} of ${from} after ${last}`;
      [last, wasTold] = [number, false];
    }
    if (running.includes(life) && running.includes(origin) && skipped(Infinity) !== undefined)
      yield `${life.name} never got ${skipped(Infinity)} of ${origin.name}`;
  }
}

/** Metadata that a node has seen of a process never vanishes, and is current in the end. */
class MetadataWatch {
  readonly #seen = new Set<string>();
  readonly #violations: string[];

  constructor(violations: string[]) {
    this.#violations = violations;
  }

  look(lives: readonly Life[]): void {
    for (const { name, startedAtMs, node } of lives)
      for (const member of node?.members ?? []) {
        const key = `${name} ${startedAtMs} ${member.name} ${member.generation}`;
        if (member.metadata) this.#seen.add(key);
        else if (this.#seen.delete(key)) this.#violations.push(`${name} lost the metadata of ${member.name}`);
      }
  }

  expectCurrent(lives: readonly Life[]): void {
    for (const { name, node } of lives)
      for (const owner of lives)
        if (String(node!.members.get(owner.name)?.metadata) !== String(owner.node!.self.metadata))
          this.#violations.push(`${name} has stale metadata of ${owner.name}`);
  }
}
