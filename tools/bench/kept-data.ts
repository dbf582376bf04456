import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';

/**
 * Fills a directory, unless an earlier run has filled it completely from the same `inputs`.
 *
 * @returns what `fill` has returned, which must survive JSON
 */
export async function keptData<Facts>(
  directory: string,
  inputs: unknown,
  fill: (empty: string) => Promise<Facts>,
): Promise<Facts> {
  const marker = `${directory}.json`;
  const stamp = JSON.stringify([directory, inputs]);
  const kept = existsSync(marker)
    ? (JSON.parse(readFileSync(marker, 'utf8')) as { stamp: string; facts: Facts })
    : undefined;
  if (kept?.stamp === stamp && existsSync(directory)) return kept.facts;
  for (const path of [marker, directory]) rmSync(path, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  const facts = await fill(directory);
  writeFileSync(marker, JSON.stringify({ stamp, facts }));
  return facts;
}
