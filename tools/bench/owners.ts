/** The CPU time of `ownersOf` among 100 members, beside the npm package hashring: `npm run bench -- owners`. */
import { ownersOf } from '@engram/placement';
import { median } from './ratio.js';
import { installPackages, missingPackage, requirePackage } from './search/peer-packages.js';

const MEMBERS = 100;
const ROUNDS = 7;
/** More than the 5 000 keys whose owner hashring caches, so that both compute every answer. */
const keys = Array.from({ length: 10_000 }, (_, at) => `user:${1_000_000 + at}`);

if (missingPackage('hashring')) installPackages(['hashring']);
const HashRing = requirePackage('hashring') as new (
  names: string[],
) => { get(key: string): string; range(key: string, count: number): string[] };

function cpuUsPerKey(ownerOf: (key: string) => unknown): number {
  const before = process.cpuUsage();
  for (const key of keys) if (ownerOf(key) === undefined) throw new Error(`${key} has no owner.`);
  const { user, system } = process.cpuUsage(before);
  return (user + system) / keys.length;
}

const cases = [
  { nameOf: (at: number) => `node-${at}`, count: 1 },
  { nameOf: (at: number) => `10.0.0.${at}:7946`, count: 1 },
  { nameOf: (at: number) => `10.0.0.${at}:7946`, count: 3 },
  { nameOf: (at: number) => `checkout-7d9f8b6c5d-${10_000 + at}`, count: 1 },
];
const rows = cases.map(({ nameOf, count }) => {
  // As the members of swim: objects, with names that were decoded from bytes.
  const members = Array.from({ length: MEMBERS }, (_, at) => ({ name: Buffer.from(nameOf(at)).toString() }));
  const ring = new HashRing(members.map(({ name }) => name));
  const rounds = Array.from({ length: ROUNDS }, () => ({
    ours: cpuUsPerKey((key) => ownersOf(key, members, count)[0]),
    theirs: cpuUsPerKey((key) => (count === 1 ? ring.get(key) : ring.range(key, count)[0])),
  }));
  return {
    'names like': nameOf(42),
    owners: count,
    'ownersOf, µs': Number(median(rounds.map(({ ours }) => ours)).toFixed(1)),
    'hashring, µs': Number(median(rounds.map(({ theirs }) => theirs)).toFixed(1)),
    'ownersOf ÷ hashring': Number(median(rounds.map(({ ours, theirs }) => ours / theirs)).toFixed(2)),
  };
});
console.log(`CPU time for one key among ${MEMBERS} members, the median of ${ROUNDS} alternating rounds.`);
console.table(rows);
