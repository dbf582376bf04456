import { placeOf, stackBelow, type Stack } from '@engram/kernel/internal/run-world';
import type { SimWorld } from '@engram/kernel/sim';
import { seconds } from '../../checkers/checker.js';
import type { AnyFunction } from './switches.js';

interface Entry {
  readonly atMs: number;
  readonly text: string;
  /** Of the world, before the call. */
  readonly hash: string;
  readonly stack: Stack;
}

const entriesMax = 20_000;
const callsShown = 3;

/** The timers and random draws of a run, to tell where two runs of a seed part. */
export class Journal {
  /** Stacks are costly, so only runs that are compared keep them. */
  isKept = false;
  readonly #world: SimWorld;
  readonly #entries: Entry[] = [];
  readonly #escapes = new Map<string, Stack>();

  constructor(world: SimWorld) {
    this.#world = world;
  }

  add(who: string, name: string, args: readonly unknown[], trap: AnyFunction): void {
    if (!this.isKept || this.#entries.length >= entriesMax) return;
    const text = `${who} calls ${name}(${args.filter((each) => typeof each === 'number').join(', ')})`;
    this.#entries.push({ atMs: this.#world.nowMs, text, hash: this.#world.hash(), stack: stackBelow(trap) });
  }

  /** Notes something real that does no harm unless the run depends on it. */
  escaped(what: string, trap: AnyFunction): void {
    if (!this.#escapes.has(what)) this.#escapes.set(what, stackBelow(trap));
  }

  /** The lines of a report. */
  differenceTo(other: Journal): string[] {
    const [first, second] = [this.#entries, other.#entries];
    let at = 0;
    while (first[at] && first[at]!.text === second[at]?.text && first[at]!.hash === second[at]?.hash) at++;
    const lines = [...new Map([...other.#escapes, ...this.#escapes])].map(
      ([what, stack]) => `A process ${what}, ${placeOf(stack)}`,
    );
    if (at === entriesMax) return [...lines, `They agree at least until ${seconds(first.at(-1)!.atMs)}.`];
    const isAtCall = first[at]?.text !== second[at]?.text;
    if (at > 0)
      lines.push(
        'The last calls on which they agree:',
        ...first.slice(Math.max(0, at - callsShown), at).map((entry) => `  ${inWords(entry)}`),
      );
    if (isAtCall) lines.push(`Next in one run: ${inWords(first[at])}`, `In the other: ${inWords(second[at])}`);
    return lines;
  }
}

const inWords = (entry: Entry | undefined): string =>
  entry ? `${seconds(entry.atMs)}  ${entry.text} ${placeOf(entry.stack)}` : 'no further call';
