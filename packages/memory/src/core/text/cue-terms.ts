import { readInSteps } from './analysis.js';
import { atOnce, type Steps } from '../steps.js';

/** A distinct term of a cue. */
export interface CueTerm {
  readonly text: string;
  /** It only ever occurs as an extra (see `VisitWord`). */
  isExtra: boolean;
  /** The compounds of the cue that it is a part of: "github" for the "git" of "GitHub". */
  readonly wholes: string[];
}

export interface ReadCue {
  readonly text: string;
  readonly terms: readonly CueTerm[];
}

/** A recall of many spaces reads the same cue for each. */
let last: ReadCue | undefined;

/** The terms of a cue, in the order of their first occurrence. Nobody may change them. */
export function cueTerms(text: string): readonly CueTerm[] {
  if (last?.text !== text) last = atOnce(readCue(text));
  return last.terms;
}

/** Saves `cueTerms` the reading of this cue, until it is asked for another. */
export function rememberCue(cue: ReadCue): void {
  last = cue;
}

export function* readCue(text: string): Steps<ReadCue> {
  const terms = new Map<string, CueTerm>();
  /** The words so far; undefined for a stop word. */
  const read: (CueTerm | undefined)[] = [];
  yield* readInSteps(withoutRuntimeFrames(text), ({ term: text, stopWord }, parts) => {
    let term = terms.get(text);
    if (term === undefined && stopWord === undefined) terms.set(text, (term = { text, isExtra: true, wholes: [] }));
    if (parts === undefined) {
      read.push(term);
      if (term !== undefined) term.isExtra = false;
    } else if (term !== undefined && parts > 0) {
      for (const part of read.slice(-parts))
        if (part !== undefined && part.wholes.length < wholesMax) part.wholes.push(text);
    }
  });
  return { text, terms: [...terms.values()] };
}

const wholesMax = 4;

const runtimeFrame = /^\s*at .{0,200}?(?:\bnode:|java\.base\/)/;

/** Every trace of Node or Java has these frames, so their words would find the same memories for any error. */
function withoutRuntimeFrames(text: string): string {
  if (!text.includes('\n')) return text;
  const rest = text
    .split('\n')
    .filter((line) => !runtimeFrame.test(line))
    .join('\n');
  return rest.trim() === '' ? text : rest;
}
