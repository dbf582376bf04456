import { spread } from './ranking/activation.js';
import { hasTerms } from './text/analysis.js';
import { fittedTo, matchStopWords, matchWords } from './ranking/bm25.js';
import { linkageOf } from './ranking/linkage.js';
import { hitConfidence, resultConfidence } from './ranking/confidence.js';
import {
  checkCue,
  checkRecallOptions,
  withoutEmptyText,
  type Cue,
  type RecallHit,
  type RecallOptions,
  type RecallResult,
  type ScoreParts,
} from './cue.js';
import { bitOf, cueWords, cueWordsMax, shortCueCharactersMax, type CueWord } from './ranking/cue-words.js';
import { datesOf, matchDates } from './ranking/date-match.js';
import { vectorMatchesOf } from './vectors/estimated-matches.js';
import { Evidence } from './ranking/evidence.js';
import { filterOf, type Filter } from './filters.js';
import { noLateMatches, type Bar, type LateMatches } from './ranking/late-matches.js';
import type { MemoryTable } from './table/memory-table.js';
import type { ResolvedRecallTuning } from './options.js';
import { noPrior } from './ranking/prior.js';
import { TopK, type RanksBefore } from './ranking/ranking.js';
import { favouringRareWords } from './ranking/rare-words.js';
import { recencyOf } from './ranking/recency.js';
import { weightsOf, type Weights } from './ranking/weights.js';
import { WordMatches } from './postings/word-matches.js';

/**
 * Recall: match the cue, activate the neighbours of the best matches, combine the evidence into one score, return the
 * best.
 *
 *   own        = lexical                                          a cue of text
 *              | vector                                           a cue of an embedding
 *              | (1 − vectorShare) · lexical + vectorShare · vector   a cue of both
 *              + timeWeight · time                                the match of the memory itself
 *   evidence   = prior · (own + neighbours)                       neighbours: parts of the cue that only they have
 *   score      = evidence / (evidence + halfScore)
 *   sure       = prior · (own + reachedShare · neighbours)
 *   confidence = stored confidence · sure / (sure + halfScore)
 *
 * Every part is in [0,1], so score and confidence are too. The prior is a factor for the kind of the memory
 * (`prior.ts`). The score grows with every part, and the share of each part in the score equals its share in the
 * evidence: `explain` returns these parts. The score is for ranking: the neighbour of a match is often the answer, so
 * activation counts fully. The confidence is for filtering: it depends mostly on the match of the memory itself. With
 * the defaults, a memory that was only activated by neighbours gets at most 0.29 of the confidence that its writer
 * stated, and seldom a third of the confidence of the hit that activated it.
 *
 * Text that consists only of stop words carries little information, so it is ignored if the cue has other parts;
 * alone, it is matched literally.
 *
 * The matches of a cue of text, and memories that match only the vector of a cue, are read only if they can affect the result
 * (`late-matches.ts`). `readsAll` reads them all: the result is the same, as `late-matches.slow.spec.ts` checks.
 */
export function recall(
  table: MemoryTable,
  configured: ResolvedRecallTuning,
  given: Cue,
  options: RecallOptions,
  readsAll = false,
): RecallResult {
  checkCue(given);
  table.readTexts();
  checkRecallOptions(options);
  const cue = withoutEmptyText(given);
  if (cue.embedding !== undefined) table.vectors.checkDimension(cue.embedding);

  const filter = filterOf(table, cue, options.due);
  const admits: Filter = readsAll ? (ordinal) => filter(ordinal) : filter;
  if (cue.text === undefined && cue.embedding === undefined) return recallLatest(table, cue, admits, options);

  try {
    evidence.begin(table, admits);
    const { text = '', embedding } = cue;
    const isLong = text.length > shortCueCharactersMax;
    const tuning = fittedTo(table, configured, isLong);
    const weighed = cueWords(table, tuning, text);
    const words = isLong ? weighed : favouringRareWords(table, tuning, weighed);
    const dates = datesOf(table, tuning, text);
    const readsLate = embedding === undefined && admits.members === undefined && !readsAll;
    const byWords = readsLate ? WordMatches.of(table, tuning, words, dates, evidence) : undefined;
    let shares = words.slice(0, cueWordsMax).map(({ share }) => share);
    if (words.length === 0 && !hasTerms(text)) shares = matchStopWords(table, tuning, text, evidence);
    else if (byWords === undefined) matchWords(table, tuning, words, evidence, admits.members);
    const weights = weightsOf(table, tuning, cue, admits.members);
    const late =
      embedding === undefined
        ? (byWords ?? noLateMatches)
        : vectorMatchesOf({ table, embedding, admits, options, weights, dates, evidence });
    const read = (ordinal: number): number => late.read(ordinal);
    if (readsAll) for (let ordinal = 0; ordinal < table.ordinalsEnd; ordinal++) read(ordinal);
    matchDates(table, tuning, dates, evidence, read, admits.members);
    const { seeds, unreadMost } = strongest(table, weights, tuning.seedsMax, late);
    if (!isLong && tuning.neighbourWeight > 0) {
      const linkage = linkageOf(table, seeds, words, evidence, read);
      const spreadingRelated = words.reduce((bits, word, at) => (word.spreadsRelated ? bits | bitOf(at) : bits), 0);
      spread(table, tuning, linkage, seeds, { words: shares, spreadingRelated, ...weights }, evidence, read);
    }
    return bestOf(table, words, weights, options, late, unreadMost);
  } finally {
    evidence.clear();
  }
}

/** All recalls share it, because each recall runs to its end before the next begins. */
const evidence = new Evidence();

/** The match of the memory itself, without its neighbours. */
function ownOf(weights: Weights, row: number): number {
  return (
    weights.lexical * evidence.lexical[row]! +
    weights.vector * evidence.vector[row]! +
    weights.time * evidence.time[row]!
  );
}

interface Strongest {
  /** The memories with the best match of their own, best first: activation spreads from them. */
  readonly seeds: readonly number[];
  /** No memory that the search has not read has a better match. */
  readonly unreadMost: number;
}

function strongest(table: MemoryTable, weights: Weights, seedsMax: number, late: LateMatches): Strongest {
  const own = evidence.score;
  const { ordinals } = evidence;
  const best = new TopK(
    seedsMax,
    (a, b) => own[a]! > own[b]! || (own[a] === own[b] && table.compareIds(ordinals[a]!, ordinals[b]!) < 0),
  );
  const bar: Bar = { least: 0, before: undefined, prior: noPrior };
  const offer = (row: number): void => {
    best.offer(row);
    const worst = best.worstOfFull;
    if (worst === undefined) return;
    bar.least = own[worst]!;
    bar.before = ordinals[worst]!;
  };
  writeOwn(weights, own);
  for (let row = nextReaching(0, bar.least); row !== 0; row = nextReaching(row, bar.least)) offer(row);
  late.search(bar, offer);
  return { seeds: best.inOrder().map((row) => ordinals[row]!), unreadMost: bar.least };
}

/** `ownOf` for all candidates. */
function writeOwn({ lexical: ofLexical, vector: ofVector, time: ofTime }: Weights, own: Float64Array): void {
  const { count, lexical, vector, time } = evidence;
  for (let row = 1; row <= count; row++)
    own[row] = ofLexical * lexical[row]! + ofVector * vector[row]! + ofTime * time[row]!;
}

/** The next candidate whose match and activation add up to `least`, and to more than 0. Returns 0 if there is none. */
function nextReaching(after: number, least: number): number {
  const { count, score: own, neighbours } = evidence;
  for (let row = after + 1; row <= count; row++) {
    const sum = own[row]! + neighbours[row]!;
    if (sum >= least && sum !== 0) return row;
  }
  return 0;
}

/**
 * Rounding can raise the sum of the parts by a few units in the last place; this margin is a thousand times as large.
 */
const roundingMargin = 1 + 1e-12;

/** The least evidence with which a memory can have this score or confidence. */
function evidenceFor(score: number, { halfScore }: Weights): number {
  const least = score / roundingMargin;
  return (halfScore * least) / (1 - least);
}

/** Scores every candidate that can still be among the best, and returns the best of those with enough confidence. */
function bestOf(
  table: MemoryTable,
  words: readonly CueWord[],
  weights: Weights,
  { limit, minConfidence = 0, explain = false }: RecallOptions,
  late: LateMatches,
  unreadMost: number,
): RecallResult {
  const { score, neighbours, ordinals } = evidence;
  const confidence = (row: number): number => hitConfidence(table.confidence(ordinals[row]!), surenessOf(weights, row));
  const compareIds = (a: number, b: number): number => table.compareIds(ordinals[a]!, ordinals[b]!);
  const best = new TopK(
    limit,
    totalOrder(compareIds, (row) => score[row]!, confidence),
  );
  const bar: Bar = { least: evidenceFor(minConfidence, weights), before: undefined, prior: weights.prior };
  const offer = (row: number): void => {
    // `score` is still the match of the memory itself. This upper bound rules out most candidates.
    if (weights.prior(ordinals[row]!) * (score[row]! + neighbours[row]!) < bar.least) return;
    score[row] = scoreOf(weights, row);
    if (score[row] === 0 || (minConfidence > 0 && confidence(row) < minConfidence)) return;
    best.offer(row);
    if (best.worstOfFull === undefined) return;
    bar.least = evidenceFor(Math.max(minConfidence, score[best.worstOfFull]!), weights);
  };
  // No prior is above 1.
  for (let row = nextReaching(0, bar.least); row !== 0; row = nextReaching(row, bar.least)) offer(row);
  if (unreadMost >= bar.least) late.search(bar, offer);
  return resultOf(
    best.inOrder().map(
      (row): RecallHit => ({
        id: table.id(ordinals[row]!),
        score: score[row]!,
        confidence: confidence(row),
        ...(ownOf(weights, row) === 0 && { context: true }),
        ...(explain && { parts: partsOf(weights, row), terms: termsOf(table, words, row) }),
      }),
    ),
  );
}

function termsOf(table: MemoryTable, words: readonly CueWord[], row: number): string[] {
  return words
    .flatMap(({ term, related }, at) => {
      if (bitOf(at) === 0 || (evidence.words[row]! & bitOf(at)) !== 0) return [term!];
      return (evidence.relatedWords[row]! & bitOf(at)) !== 0 ? related.map((other) => other.term) : [];
    })
    .map((term) => table.vocabulary.key(term));
}

/**
 * The sum of `partsOf`, with each part rounded in the same way and added in the same order, so that the parts of an
 * explanation add up to the score exactly. Written out because it runs for every candidate and must not allocate.
 */
function scoreOf(weights: Weights, row: number): number {
  const scale = scaleOf(weights, row);
  return (
    weights.lexical * evidence.lexical[row]! * scale +
    weights.vector * evidence.vector[row]! * scale +
    evidence.neighbours[row]! * scale +
    weights.time * evidence.time[row]! * scale
  );
}

function partsOf(weights: Weights, row: number): ScoreParts {
  const scale = scaleOf(weights, row);
  return {
    lexical: weights.lexical * evidence.lexical[row]! * scale,
    vector: weights.vector * evidence.vector[row]! * scale,
    neighbours: evidence.neighbours[row]! * scale,
    time: weights.time * evidence.time[row]! * scale,
    recency: 0,
  };
}

/** The factor from each piece of evidence to its part of the score. */
function scaleOf(weights: Weights, row: number): number {
  const prior = weights.prior(evidence.ordinals[row]!);
  return prior / (prior * (ownOf(weights, row) + evidence.neighbours[row]!) + weights.halfScore);
}

/** How well the memory itself matches, in [0,1). Activation from neighbours counts only by `reachedShare`. */
function surenessOf(weights: Weights, row: number): number {
  const prior = weights.prior(evidence.ordinals[row]!);
  const sure = ownOf(weights, row) + weights.reachedShare * evidence.neighbours[row]!;
  return sure * (prior / (prior * sure + weights.halfScore));
}

/** For a cue that only filters: the latest memories that pass the filter. Each of them matches fully. */
function recallLatest(table: MemoryTable, cue: Cue, admits: Filter, options: RecallOptions): RecallResult {
  const { limit, minConfidence = 0, explain = false } = options;
  const score = (ordinal: number): number => recencyOf(table.whenMs(ordinal));
  const confidence = (ordinal: number): number => hitConfidence(table.confidence(ordinal), 1);
  const best = new TopK(
    limit,
    totalOrder((a, b) => table.compareIds(a, b), score, confidence),
  );
  const offer = (ordinal: number): void => {
    if (admits(ordinal) && confidence(ordinal) >= minConfidence) best.offer(ordinal);
  };

  if (admits.members !== undefined) admits.members.ordinals.forEach(offer);
  else {
    const { beforeMs = Infinity, afterMs = -Infinity } = cue;
    const { timeline } = table;
    for (const ordinal of timeline.backwardFrom(timeline.firstWhere((o) => table.whenMs(o) >= beforeMs))) {
      const worst = best.worstOfFull;
      if (table.whenMs(ordinal) < afterMs || (worst !== undefined && score(ordinal) < score(worst))) break;
      offer(ordinal);
    }
  }
  return resultOf(
    best.inOrder().map(
      (ordinal): RecallHit => ({
        id: table.id(ordinal),
        score: score(ordinal),
        confidence: confidence(ordinal),
        ...(explain && {
          parts: { lexical: 0, vector: 0, neighbours: 0, time: 0, recency: score(ordinal) },
        }),
      }),
    ),
  );
}

/** Score descending, confidence descending, id ascending. */
function totalOrder(
  compareIds: (a: number, b: number) => number,
  score: (ordinal: number) => number,
  confidence: (ordinal: number) => number,
): RanksBefore {
  return (a, b) => {
    const byScore = score(b) - score(a);
    if (byScore !== 0) return byScore < 0;
    const byConfidence = confidence(b) - confidence(a);
    if (byConfidence !== 0) return byConfidence < 0;
    return compareIds(a, b) < 0;
  };
}

function resultOf(hits: readonly RecallHit[]): RecallResult {
  return { hits, confidence: resultConfidence(hits) };
}
