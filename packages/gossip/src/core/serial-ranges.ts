import { isCount } from '@engram/kernel/internal/values';

/** A set of whole numbers from 0, as the lengths of its gaps and runs: `[2, 3, 1, 1]` has 2, 3, 4 and 6. */
export type Ranges = readonly number[];

/** More gaps and runs than this take more room than the bitmap of a block. */
const lengthsMax = 512;

/** The ranges as they are sent and saved: if there are many, as a bitmap in hexadecimal digits. */
export function packRanges(ranges: Ranges): Ranges | string {
  if (ranges.length <= lengthsMax) return ranges;
  const bits = ranges.map((length, at) => `${at % 2}`.repeat(length));
  return BigInt(`0b${bits.reverse().join('')}`).toString(16);
}

/** Undefined unless it is a set of numbers below the limit. */
export function unpackRanges(json: unknown, limit: number): Ranges | undefined {
  if (typeof json !== 'string') return isRanges(json, limit) ? json : undefined;
  if (json.length > limit / 4 || !/^[1-9a-f][\da-f]*$/.test(json)) return undefined;
  const runs = [
    ...BigInt(`0x${json}`)
      .toString(2)
      .matchAll(/(1+)(0*)/g),
  ];
  return runs.reverse().flatMap(([, run, gap]) => [gap!.length, run!.length]);
}

function isRanges(json: unknown, limit: number): json is Ranges {
  return (
    Array.isArray(json) && json.length % 2 === 0 && json.every(isCount) && json.reduce((a, b) => a + b, 0) <= limit
  );
}

export function includes(ranges: Ranges, number: number): boolean {
  let end = 0;
  return ranges.findIndex((length) => (end += length) > number) % 2 === 1;
}

/** The union, in its one shortest form. Calls `visit` with each number that only `other` has. */
export function union(present: Ranges, other: Ranges, visit: (number: number) => void): Ranges {
  const both = [0];
  // The gap or run of each side that `at` is in, and its end.
  let [at, mine, myEnd, theirs, theirEnd] = [0, -1, 0, -1, 0];
  for (;;) {
    while (myEnd <= at) myEnd += present[++mine] ?? Infinity;
    while (theirEnd <= at) theirEnd += other[++theirs] ?? Infinity;
    const end = Math.min(myEnd, theirEnd);
    if (end === Infinity) return both.length % 2 === 0 ? both : both.slice(0, -1);
    if (mine % 2 === 0 && theirs % 2 === 1) for (let number = at; number < end; number++) visit(number);
    const isRun = mine % 2 === 1 || theirs % 2 === 1;
    if (isRun === (both.length % 2 === 0)) both[both.length - 1]! += end - at;
    else both.push(end - at);
    at = end;
  }
}
