import { hash64, describeValue, wrongArgument } from '@engram/kernel';
import { ranksOf } from './ranks.js';

/** For more owners, all members are sorted instead of being scanned once for each. */
const scansMax = 32;

interface Ranked<Member> {
  readonly member: Member;
  readonly name: string;
  /** The upper bits of the hash. */
  readonly rank: number;
}

/**
 * Returns the owners of a key by rendezvous hashing (Thaler and Ravishankar, 1998). The result depends only on the
 * key and the names of the members, not on their order, so processes that see the same members need no shared table.
 * When one of n members joins or leaves, only about one key in n gets another owner. Use it for caches and similar
 * data. Use a table where a key must never have two owners.
 *
 * The cost is one hash per member.
 *
 * @param members names, or objects with a `name`, such as the members of `@engram/swim`
 * @param count number of owners to return: the owner first, then its substitutes in order
 * @throws EngramError `invalid_argument` for a member without a name
 */
export function ownersOf<Member extends string | { readonly name: string }>(
  key: string,
  members: Iterable<Member>,
  count = 1,
): readonly Member[] {
  if (typeof key !== 'string') throw wrongArgument(`a key is text, not ${describeValue(key)}`);
  if (typeof members === 'string') throw wrongArgument('members are a list of names, not one name');
  if (typeof members?.[Symbol.iterator] !== 'function') {
    throw wrongArgument(`members are a list, such as node.members.reachable, not ${describeValue(members)}`);
  }
  if (!(count >= 0)) throw wrongArgument(`count is a number of owners, not ${describeValue(count)}`);
  const list = [...members];
  const names = list.map(nameOf);
  const ranks = ranksOf(names, key);
  // Only the members at the top are sorted.
  const lowest = count > scansMax ? 0 : nthHighest(ranks, count);
  const best: Ranked<Member>[] = [];
  for (let at = 0; at < list.length; at++)
    if (ranks[at]! >= lowest) best.push({ member: list[at]!, name: names[at]!, rank: ranks[at]! });
  return firstOf(best, count, key).map(({ member }) => member);
}

/** Equal ranks count once. Negative if there are fewer than `n`. */
function nthHighest(ranks: readonly number[], n: number): number {
  let ceiling = Infinity;
  for (let scan = 0; scan < n; scan++) {
    let highest = -1;
    for (const rank of ranks) if (rank > highest && rank < ceiling) highest = rank;
    ceiling = highest;
  }
  return ceiling;
}

/** Of members with the same name, the last one counts. */
function firstOf<Member>(ranked: Ranked<Member>[], count: number, key: string): Ranked<Member>[] {
  return ranked
    .sort((a, b) => b.rank - a.rank || breakTie(a.name, b.name, key))
    .filter(({ name }, at) => name !== ranked[at + 1]?.name)
    .slice(0, count);
}

/** By the whole hashes, and then by the names, so that the order of the members never matters. */
function breakTie(a: string, b: string, key: string): number {
  if (a === b) return 0;
  return Number(hash64(`${b}\0${key}`) - hash64(`${a}\0${key}`)) || (a < b ? -1 : 1);
}

/** Numbers, and objects with a text of their own such as a `URL`, are named by that text. */
function nameOf(member: unknown): string {
  if (typeof member === 'string') return member;
  if (typeof member === 'bigint' || Number.isFinite(member)) return String(member);
  if (typeof member === 'object' && member !== null) {
    const isPlain = member.toString === Object.prototype.toString && !(Symbol.toPrimitive in member);
    if (!isPlain && typeof member.toString === 'function') {
      const text = String(member);
      if (!text.includes('[object ')) return text;
    }
    if ('name' in member && typeof member.name === 'string') return member.name;
  }
  throw wrongArgument(`a member is a name, or an object with a name, not ${describeValue(member)}`);
}
