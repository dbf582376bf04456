/**
 * The sum of a metric's samples in the answer of `/metrics`.
 *
 * @param label only samples with this label, in the notation of the answer: `le="1"`
 */
export function sumOfSamples(exposition: string, name: string, label?: string): number {
  let sum = 0;
  for (const line of exposition.split('\n')) {
    const [, series, labels = '', value] = /^(\w+)(?:\{(.*)\})? (\S+)$/.exec(line) ?? [];
    if (series === name && (label === undefined || labels.split(',').includes(label))) sum += Number(value);
  }
  return sum;
}
