import type { Life } from './broadcast-world.js';

/** A broadcast of a trial. Its text begins with its index in the list of all. */
export interface Sent {
  readonly by: Life;
  readonly atMs: number;
}

export function numbersHeard({ heard }: Life): number[] {
  return heard.flatMap(({ text }) => (text === undefined ? [] : [Number(text)]));
}

/**
 * A process gets the broadcasts since its join once and in each sender's order, or is told in their place that it
 * missed some. `isDue` says which of them it must have by now.
 */
export function* judge(life: Life, sent: readonly Sent[], isDue: (number: number) => boolean): Generator<string> {
  const numbers = numbersHeard(life);
  if (new Set(numbers).size < numbers.length) yield `${life.name} got a broadcast twice`;
  if (life.heard.some(({ from, text }) => text !== undefined && from !== sent[Number(text)]!.by.name))
    yield `${life.name} got a broadcast under another sender's name`;
  if (numbers.some((number) => sent[number]!.by === life)) yield `${life.name} got its own broadcast`;
  const { joinedAtMs } = life;
  if (joinedAtMs === undefined) return;
  yield* judgeRestarts(life, sent);
  const owedBy = new Map<Life, number[]>(sent.map(({ by }) => [by, []]));
  for (const [number, { by, atMs }] of sent.entries()) if (atMs > joinedAtMs) owedBy.get(by)!.push(number);
  for (const [origin, owed] of owedBy) {
    if (origin.name === life.name) continue;
    let last = -1;
    let wasTold = false;
    for (const { from, text } of life.heard) {
      if (from !== origin.name) continue;
      wasTold ||= text === undefined;
      const number = Number(text);
      if (sent[number]?.by !== origin) continue;
      const hasSkipped = !wasTold && owed.some((other) => other > last && other < number);
      if (number < last || hasSkipped) yield `${life.name} got ${number} of ${from} after ${last}`;
      last = number;
      wasTold = false;
    }
    const absent = owed.find((number) => number > last && isDue(number));
    if (absent !== undefined && !wasTold) yield `${life.name} never got ${absent} of ${origin.name}, and was not told`;
  }
}

/** The order of a name holds across its processes. */
function* judgeRestarts(life: Life, sent: readonly Sent[]): Generator<string> {
  const latest = new Map<string, Life>();
  for (const number of numbersHeard(life)) {
    const { by } = sent[number]!;
    const isStale = by.startedAtMs < (latest.get(by.name) ?? by).startedAtMs;
    if (isStale) yield `${life.name} got ${number} of ${by.name} after a broadcast of its next process`;
    else latest.set(by.name, by);
  }
}

/** The reported gaps, except those for broadcasts that a later process of their sender had overtaken. */
export function countGaps({ heard }: Life, sent: readonly Sent[]): number {
  const numbers = new Set<number>();
  const latest = new Map<string, Life>();
  const isOvertaken = (from: string): boolean =>
    sent.some(
      ({ by }, number) =>
        by.name === from && by.startedAtMs < (latest.get(from) ?? by).startedAtMs && !numbers.has(number),
    );
  let gaps = 0;
  for (const { from, text } of heard) {
    if (text === undefined) {
      if (!isOvertaken(from)) gaps++;
      continue;
    }
    numbers.add(Number(text));
    latest.set(from, sent[Number(text)]!.by);
  }
  return gaps;
}

/** Metadata that a node has seen of a process never vanishes, and is current in the end. */
export class MetadataWatch {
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
