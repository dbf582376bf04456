import { createHash } from 'node:crypto';

/** Ids of memories and of projects are made from it, so its results are stored data. */
export function digest(value: unknown, digits: number): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, digits);
}
