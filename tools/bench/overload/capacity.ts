const STEP = 1.4;
const GAIN_MIN = 1.05;
const STEPS_MAX = 6;

/**
 * The highest rate that is sustained while the offered rate rises. Callers that wait for their responses give only a lower
 * bound, because more requests in flight share more work.
 *
 * @param acceptedAt Offers a rate, and returns the rate that was accepted.
 */
export async function highestRate(
  lowerBound: number,
  acceptedAt: (perSecond: number) => Promise<number>,
): Promise<number> {
  let highest = lowerBound;
  for (let step = 1; step <= STEPS_MAX; step += 1) {
    const accepted = await acceptedAt(lowerBound * STEP ** step);
    if (accepted < GAIN_MIN * highest) return Math.max(highest, accepted);
    highest = accepted;
  }
  return highest;
}
