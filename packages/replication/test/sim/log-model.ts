/** What the users of a log were told, and whether one sequence of entries explains all of it. */
export class LogModel {
  readonly violations: string[] = [];
  readonly facts: Record<string, number> = {};
  /** The highest position that was passed to `trim`. */
  trimmed = 0;
  readonly #texts = new Map<number, string>();
  readonly #positions = new Map<string, number>();
  /** The position that a reader had got before each one. */
  readonly #steps: (readonly [after: number, position: number])[] = [];
  readonly #refused = new Set<string>();
  /** Entries that were acknowledged below a quorum, with the replica whose disk has them. */
  readonly #weak = new Map<string, string>();

  count(fact: string): void {
    this.facts[fact] = (this.facts[fact] ?? 0) + 1;
  }

  check(holds: boolean, violation: string): void {
    if (!holds) this.violations.push(violation);
  }

  committed(position: number, text: string): void {
    const [other, elsewhere] = [this.#texts.get(position) ?? text, this.#positions.get(text) ?? position];
    this.check(other === text, `position ${position} has both ${other} and ${text}`);
    this.check(elsewhere === position, `${text} is at both ${elsewhere} and ${position}`);
    this.#texts.set(position, text);
    this.#positions.set(text, position);
  }

  read(after: number, position: number, text: string): void {
    this.check(position > after, `a reader got ${position} after ${after}`);
    this.committed(position, text);
    this.#steps.push([after, position]);
  }

  acknowledgedWeakly(text: string, replica: string): void {
    this.#weak.set(text, replica);
  }

  refused(text: string): void {
    this.#refused.add(text);
  }

  diskLost(replica: string): void {
    for (const [text, holder] of this.#weak) if (holder === replica) this.#weak.delete(text);
  }

  /** @param last The position up to which every replica was read once more. */
  finish(last: number): void {
    for (const [after, position] of this.#steps)
      for (let at = after + 1; at < position; at++) this.check(!this.#texts.has(at), `a reader skipped ${at}`);
    for (const [position, text] of this.#texts) this.check(position <= last, `${text} is beyond the end`);
    for (const text of this.#weak.keys()) this.check(this.#positions.has(text), `${text} is lost with no disk`);
    for (const text of this.#refused) this.check(!this.#positions.has(text), `${text} was refused, and is in the log`);
  }
}
