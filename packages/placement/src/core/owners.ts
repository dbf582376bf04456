import { hash64, describeValue, wrongArgument } from '@engram/kernel';

/**
 * Returns the owners of a key by rendezvous hashing (Thaler and Ravishankar, 1998). The result depends only on the
 * key and the names of the members, not on their order, so processes that see the same members need no shared table.
 * When one of n members joins or leaves, only about one key in n gets another owner. Use it for caches and similar
 * data. Use a table where a key must never have two owners.
 *
 * The cost is one hash per member. With many members, cache the result.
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
  const byName = new Map(Array.from(members, (member) => [nameOf(member), member]));
  const ranked = Array.from(byName, ([name, member]) => ({ name, member, rank: hash64(`${name}\0${key}`) }));
  // Equal ranks are practically impossible. Names break the tie, so that the order of the members never matters.
  ranked.sort((a, b) => (a.rank === b.rank ? (a.name < b.name ? -1 : 1) : a.rank > b.rank ? -1 : 1));
  return ranked.slice(0, count).map(({ member }) => member);
}

/** Numbers, and objects with a text of their own such as a `URL`, are named by that text. */
function nameOf(member: unknown): string {
  if (typeof member === 'string') return member;
  if (typeof member === 'bigint' || Number.isFinite(member)) return String(member);
  if (typeof member === 'object' && member !== null) {
    const text = typeof member.toString === 'function' ? String(member) : '[object Object]';
    if (!text.includes('[object ')) return text;
    if ('name' in member && typeof member.name === 'string') return member.name;
  }
  throw wrongArgument(`a member is a name, or an object with a name, not ${describeValue(member)}`);
}
