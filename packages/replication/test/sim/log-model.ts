import type { AckLevel, CommittedEntry } from '../../src/index.js';

/** A point in the order of events, and how many promotions came before it. */
interface Moment {
  readonly tick: number;
  readonly promotions: number;
}

/** One call of `append`. */
export interface Append {
  readonly texts: readonly string[];
  readonly ack: AckLevel;
  /** The process that called. A restart gives another. */
  readonly caller: object;
  readonly began: Moment;
  /** When the caller got a result, or died. */
  ended?: Moment;
  endedAtPrimary?: boolean;
  outcome?: 'acknowledged' | 'refused' | 'unknown';
  /** The position with which the first entry was acknowledged. */
  position?: number;
  /** The replica whose disk has an entry that was acknowledged below a quorum, if the caller can know it. */
  holder?: string | undefined;
  mayBeLost?: boolean;
}

const waitsForQuorum = ({ ack }: Append): boolean => ack === 'quorum' || ack === 'all';

/** The state of a standby after one more entry. It depends on every entry and on their order. */
export function applied(state: number, text: string): number {
  let next = state;
  for (let at = 0; at < text.length; at++) next = (Math.imul(next, 31) + text.charCodeAt(at)) | 0;
  return next;
}

/** What the users of a log were told, and whether one sequence of entries explains all of it. */
export class LogModel {
  readonly violations: string[] = [];
  readonly facts: Record<string, number> = {};
  /** The highest position that was passed to `trim`. */
  trimmed = 0;
  /** The highest position that is known to be committed. */
  end = 0;
  /** How often another replica has become the primary. */
  promotions = 0;
  readonly #texts = new Map<number, string>();
  readonly #positions = new Map<string, number>();
  readonly #firstPositions = new Map<string, number>();
  /** The position that a reader had got before each one. */
  readonly #steps: (readonly [after: number, position: number])[] = [];
  readonly #appends: Append[] = [];
  /** The last position of each `read`. */
  readonly #readEnds = new Set<number>();
  #tick = 0;

  count(fact: string): void {
    this.facts[fact] = (this.facts[fact] ?? 0) + 1;
  }

  check(holds: boolean, violation: string): void {
    if (!holds) this.violations.push(violation);
  }

  began(caller: object, texts: readonly string[], ack: AckLevel): Append {
    const append = { texts, ack, caller, began: this.#now() };
    this.#appends.push(append);
    return append;
  }

  acknowledged(append: Append, positions: readonly number[], holder: string | undefined): void {
    this.#end(append, 'acknowledged', holder !== undefined);
    append.position = positions[0]!;
    append.holder = holder;
    this.check(positions.length === append.texts.length, `${append.texts} got the positions ${positions}`);
    if (waitsForQuorum(append)) for (const [at, text] of append.texts.entries()) this.#committed(positions[at]!, text);
  }

  rejected(append: Append, isIndeterminate: boolean, isAtPrimary: boolean): void {
    this.#end(append, isIndeterminate ? 'unknown' : 'refused', isAtPrimary);
  }

  died(caller: object, wasPrimary: boolean): void {
    for (const append of this.#appends)
      if (append.caller === caller && !append.ended) this.#end(append, 'unknown', wasPrimary);
  }

  diskLost(replica: string): void {
    for (const append of this.#appends) if ((append.holder ?? replica) === replica) append.mayBeLost = true;
  }

  /** A reader got the entry as the next one after a position. */
  read(after: number, { position, bytes, firstPosition }: CommittedEntry): void {
    const text = bytes.toString();
    this.check(position > after, `a reader got ${position} after ${after}`);
    this.#committed(position, text);
    if (firstPosition !== undefined) this.#firstPositions.set(text, firstPosition);
    if (position > after + 1) this.#steps.push([after, position]);
  }

  readEndedAt(last: number): void {
    this.#readEnds.add(last);
  }

  /** The positions of all entries, in order. */
  get positions(): number[] {
    return [...this.#texts.keys()].sort((one, other) => one - other);
  }

  /** The state of a standby that has applied all entries up to a position. */
  stateAt(position: number): number {
    return this.positions.filter((at) => at <= position).reduce((state, at) => applied(state, this.#texts.get(at)!), 0);
  }

  /** @param last The position up to which every replica was read once more. */
  finish(last: number): void {
    for (const [after, position] of this.#steps)
      for (let at = after + 1; at < position; at++) this.check(!this.#texts.has(at), `a reader skipped ${at}`);
    for (const [position, text] of this.#texts) this.check(position <= last, `${text} is beyond the end`);
    for (const append of this.#appends) this.#checkOutcome(append);
    const logged = this.#appends.filter((append) => waitsForQuorum(append) && this.#positions.has(append.texts[0]!));
    for (const [at, earlier] of logged.entries())
      for (const later of logged.slice(at + 1))
        if (this.#positionOf(earlier) > this.#positionOf(later)) this.#checkOvertaking(earlier, later);
  }

  #now(): Moment {
    return { tick: ++this.#tick, promotions: this.promotions };
  }

  #end(append: Append, outcome: NonNullable<Append['outcome']>, isAtPrimary: boolean): void {
    append.ended = this.#now();
    append.outcome = outcome;
    append.endedAtPrimary = isAtPrimary;
    this.count(`appends ${outcome}`);
  }

  #committed(position: number, text: string): void {
    const other = this.#texts.get(position) ?? text;
    const elsewhere = this.#positions.get(text) ?? position;
    if (other !== text) this.violations.push(`position ${position} has both ${other} and ${text}`);
    if (elsewhere !== position) this.violations.push(`${text} is at both ${elsewhere} and ${position}`);
    this.#texts.set(position, text);
    this.#positions.set(text, position);
    this.end = Math.max(this.end, position);
  }

  #positionOf({ texts }: Append): number {
    return this.#positions.get(texts[0]!)!;
  }

  #checkOutcome(append: Append): void {
    const { texts, outcome } = append;
    if (!texts.some((text) => this.#positions.has(text))) {
      this.check(outcome !== 'acknowledged' || append.mayBeLost === true, `${texts} is lost with no disk`);
      return;
    }
    const position = this.#positionOf(append);
    this.check(outcome !== 'refused', `${texts} was refused, and is in the log`);
    for (const [at, text] of texts.entries()) {
      this.check(this.#positions.get(text) === position + at, `the list ${texts} is not whole and in a row`);
      this.check(at === 0 || !this.#readEnds.has(position + at - 1), `a read ended within the list ${texts}`);
    }
    const firstPosition = this.#firstPositions.get(texts[0]!);
    if (firstPosition !== undefined) this.count('rescued entries');
    if (outcome !== 'acknowledged') return;
    // A caller whose response was lost may find its entry only after the rescue, and then gets the new position.
    this.check(
      append.position === position || append.position === firstPosition,
      `${texts} was acknowledged at ${append.position}, and is at ${position} with the first position ${firstPosition}`,
    );
  }

  /** If both appends set one key, a standby that applies in order ends with the value of the earlier one. */
  #checkOvertaking(earlier: Append, later: Append): void {
    const { ended, caller, texts } = earlier;
    const isAfterEnd = ended !== undefined && ended.tick < later.began.tick;
    if (isAfterEnd && later.outcome === 'acknowledged') {
      // As with any server, a request that its caller has given up can still be on its way to the same primary.
      const wasOnItsWay =
        earlier.outcome === 'unknown' &&
        !earlier.endedAtPrimary &&
        !this.#firstPositions.has(texts[0]!) &&
        caller !== later.caller &&
        ended.promotions === later.began.promotions;
      if (wasOnItsWay) this.count('forwarded appends that arrived late');
      else this.violations.push(`a standby ends at ${texts} (${earlier.outcome}), not at the later ${later.texts}`);
    } else this.check(caller !== later.caller, `${later.texts} has overtaken ${texts} of the same process`);
  }
}
