/** How many times faster the alerts are tried out than they work. */
const speed = 12;

const secondsOf = { s: 1, m: 60, h: 3_600, d: 86_400 };

/**
 * The rules of Prometheus with all their durations divided by {@link speed}: how long a cause must last, and the time
 * over which rates are computed. Limits in the expressions stay as they are.
 */
export function fasterRules(rules: string): string {
  return rules.replace(
    /(\bfor: |\[)(\d+)([smhd])\b/g,
    (_all, before: string, count: string, unit: keyof typeof secondsOf) =>
      `${before}${Math.round((Number(count) * secondsOf[unit] * 1_000) / speed)}ms`,
  );
}
