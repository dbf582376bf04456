/**
 * Numbers for the first short terms that small spaces have used in this process. Frequent terms come early, so most terms
 * of a packed space take two bytes, and a recall judges them without reading them. A number is never taken back.
 */
export const numberedMax = 32_768;
/** Longer terms are rare, and more often a key or an id than a word. */
const charactersMax = 12;

const numbers = new Map<string, number>();
const keys: string[] = [];

/** Gives a term a number if it can have one. */
export function numberFor(key: string): number | undefined {
  const known = numbers.get(key);
  if (known !== undefined || key.length > charactersMax || keys.length === numberedMax) return known;
  numbers.set(key, keys.length);
  return keys.push(key) - 1;
}

export const numberOf = (key: string): number | undefined => numbers.get(key);

export const keyOf = (number: number): string => keys[number]!;
