/** Why a seed may need an operator, and the largest share of all seeds that may. A fault must not hide behind an excuse. */
const ceilings = {
  'crash among fewer than three': 0.05,
  'crash of the only proven node': 0.01,
  'crash beside a plain leave': 0.01,
  SIGKILL: 0.03,
  'full stop': 0.01,
  'no handler': 0.04,
  'leave during a fault': 0.01,
  'changed to Parallel': 0.02,
  'scaled up again': 0.02,
};

export type Excuse = keyof typeof ceilings;

/** The excuses that more seeds have needed than their ceiling and three standard deviations allow. */
export function overusedExcuses(ofSeeds: readonly (Excuse | undefined)[]): string[] {
  return Object.entries(ceilings).flatMap(([excuse, share]) => {
    const [count, expected] = [ofSeeds.filter((each) => each === excuse).length, share * ofSeeds.length];
    const most = Math.ceil(expected + 3 * Math.sqrt(expected));
    return count > most
      ? [`${count} of ${ofSeeds.length} seeds have the excuse "${excuse}", and at most ${most} may`]
      : [];
  });
}
