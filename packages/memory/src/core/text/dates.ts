import { monthNames } from './english.js';

/** A period that a text names: `[fromMs, untilMs)`, UTC. */
export interface NamedRange {
  readonly fromMs: number;
  readonly untilMs: number;
}

export const dateLimits = {
  /** Periods read from one text. */
  rangesMax: 32,
  /** Characters of the text that are read for dates. */
  textCharactersMax: 4_096,
} as const;

const dayMs = 86_400_000;
const month = monthNames.join('|');
const day = '(\\d{1,2})(?:st|nd|rd|th)?';
const year = '((?:19|20)\\d{2})';

/** Every format has one, and most cues have none. */
const partOfDate = new RegExp(`${year}|${month}`, 'i');

/** Date formats, the most exact first. Text that one pattern has matched is not matched again by the next. */
const patterns: readonly { readonly written: RegExp; readonly fields: readonly ('year' | 'month' | 'day')[] }[] = [
  { written: new RegExp(`\\b${year}-(\\d{2})-(\\d{2})\\b`, 'gi'), fields: ['year', 'month', 'day'] },
  { written: new RegExp(`\\b${day} (?:of )?(${month})\\b(?:,? ${year}\\b)?`, 'gi'), fields: ['day', 'month', 'year'] },
  { written: new RegExp(`\\b(${month}) ${day}\\b(?:,? ${year}\\b)?`, 'gi'), fields: ['month', 'day', 'year'] },
  { written: new RegExp(`\\b(${month}),? (?:of )?${year}\\b`, 'gi'), fields: ['month', 'year'] },
  { written: new RegExp(`\\b(?:in|during|since|early|mid|late|last|this) (${month})\\b`, 'gi'), fields: ['month'] },
  { written: new RegExp(`\\b(?:in|during|since) ${year}\\b`, 'gi'), fields: ['year'] },
];

/**
 * The periods that the text of a cue names: a day, a month or a year, in English or ISO 8601. A date without a year
 * stands for that date in every year between `firstMs` and `lastMs`, the times of the first and the last memory.
 * Relative dates ("yesterday") are ignored, because a recall does not know when and by whom the question was asked.
 */
export function namedRanges(text: string, firstMs: number, lastMs: number): NamedRange[] {
  let unread = text.slice(0, dateLimits.textCharactersMax);
  if (!partOfDate.test(unread)) return [];
  const ranges: NamedRange[] = [];
  for (const { written, fields } of patterns) {
    unread = unread.replace(written, (...found: unknown[]) => {
      const read: Partial<Record<'year' | 'month' | 'day', number>> = {};
      fields.forEach((field, i) => {
        const value = found[i + 1];
        if (typeof value === 'string') read[field] = field === 'month' ? monthNumber(value) : Number(value);
      });
      const years = read.year === undefined ? yearsBetween(firstMs, lastMs) : [read.year];
      for (const y of years) ranges.push(...rangeOf(y, read.month, read.day));
      return ' ';
    });
  }
  return ranges.slice(0, dateLimits.rangesMax);
}

/**
 * How well a time fits a period: 1 within it and on the day before it (clocks differ by time zone), 1 / (1 +
 * delay/gap) after it, 0 otherwise.
 */
export function fitOf(range: NamedRange, whenMs: number, gapMs: number): number {
  if (whenMs < range.fromMs - dayMs) return 0;
  const after = whenMs - range.untilMs;
  if (after < 0) return 1;
  return after > reachOf(gapMs) ? 0 : 1 / (1 + after / gapMs);
}

/** How long after a period a memory still fits it: ten gaps, where the fit is one eleventh. */
export function reachOf(gapMs: number): number {
  return 10 * gapMs;
}

/** Empty for a date that does not exist. */
function rangeOf(y: number, m: number | undefined, d: number | undefined): NamedRange[] {
  if (m === undefined) return [{ fromMs: Date.UTC(y, 0), untilMs: Date.UTC(y + 1, 0) }];
  if (m < 1 || m > 12) return [];
  if (d === undefined) return [{ fromMs: Date.UTC(y, m - 1), untilMs: Date.UTC(y, m) }];
  const fromMs = Date.UTC(y, m - 1, d);
  const untilMs = fromMs + dayMs;
  return d < 1 || untilMs > Date.UTC(y, m) ? [] : [{ fromMs, untilMs }];
}

function monthNumber(written: string): number {
  const named = monthNames.indexOf(written.toLowerCase());
  return named === -1 ? Number(written) : named + 1;
}

/** The years between two times, latest first, at most `rangesMax`. */
function yearsBetween(firstMs: number, lastMs: number): number[] {
  const years: number[] = [];
  for (let y = yearOf(lastMs); y >= yearOf(firstMs) && years.length < dateLimits.rangesMax; y--) years.push(y);
  return years;
}

/** Uses the mean Gregorian year. An error of a day at the turn of the year only adds a year without memories. */
function yearOf(ms: number): number {
  return 1970 + Math.floor(ms / (365.2425 * dayMs));
}
