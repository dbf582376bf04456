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
  if (numbers.some((number) => sent[number]!.by === life)) yield `${life.name} got its own broadcast`;
  const { joinedAtMs } = life;
  if (joinedAtMs === undefined) return;
  for (const origin of new Set(sent.map(({ by }) => by))) {
    if (origin.name === life.name) continue;
    const owed = [...sent.keys()].filter((number) => sent[number]!.by === origin && sent[number]!.atMs > joinedAtMs);
    let last = -1;
    let wasTold = false;
    for (const { from, text } of life.heard) {
      if (text === undefined) wasTold ||= from === origin.name;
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
