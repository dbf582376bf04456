/** Compares rounds that were measured in turns: A B A B A. */

/** The ratio of repeated measurements. The median is the result; the range shows how reliable it is. */
export interface Ratio {
  readonly value: number;
  readonly lowest: number;
  readonly highest: number;
}

/** How much repetitions of the same measurement differ. Only larger differences are significant. */
export interface Noise {
  readonly before: number;
  readonly after: number;
  /** (largest − smallest) ÷ median over all rounds of the baseline. */
  readonly spread: number;
}

export type Aim = { readonly atLeast: number } | { readonly atMost: number };

/** @throws Error without values, because any median would be wrong */
export function median(values: readonly number[]): number {
  if (values.length === 0) throw new Error('the median of no values');
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  return sorted.length % 2 === 1 ? sorted[middle]! : (sorted[middle - 1]! + sorted[middle]!) / 2;
}

/** Compares every round with the mean of the baseline rounds before and after it, so that slow drifts cancel out. */
export function interleavedRatio(subject: readonly number[], baseline: readonly number[]): Ratio {
  if (baseline.length !== subject.length + 1) {
    throw new Error(
      `rounds must alternate and end with the baseline: ${baseline.length} of the baseline, ${subject.length} of the subject`,
    );
  }
  const ratios = subject.map((value, round) => value / ((baseline[round]! + baseline[round + 1]!) / 2));
  return { value: median(ratios), lowest: Math.min(...ratios), highest: Math.max(...ratios) };
}

/** Compares every round with the round of the baseline that was measured next to it. */
export function pairedRatio(subject: readonly number[], baseline: readonly number[]): Ratio {
  if (baseline.length !== subject.length)
    throw new Error(`${subject.length} rounds cannot be paired with ${baseline.length}`);
  const ratios = subject.map((value, round) => value / baseline[round]!);
  return { value: median(ratios), lowest: Math.min(...ratios), highest: Math.max(...ratios) };
}

export function noiseOf(baseline: readonly number[]): Noise {
  return {
    before: baseline[0]!,
    after: baseline.at(-1)!,
    spread: (Math.max(...baseline) - Math.min(...baseline)) / median(baseline),
  };
}

export function meets(value: number, aim: Aim): boolean {
  return 'atLeast' in aim ? value >= aim.atLeast : value <= aim.atMost;
}
