/** mem0 keeps its users apart. So if an export has several, each gets a space. */
import { isSpaceId } from '@engram/kernel/internal/core';
import { digest } from '@engram/common/digest';
import { remark, type Draft, type Entry } from './entries.js';

/** Entries wait until a second user shows up. Beyond this many, the first user's go where those of a single user go. */
const heldMax = 50_000;

const apart = 'the export has several users, so each has a space of its own; --space puts all of them into one';
const together = 'the export has several users, who share the space that --space names';

/** @param space Where every memory goes, whatever it says. */
export async function* inSpacesOfUsers(
  entries: AsyncIterable<Entry> | Iterable<Entry>,
  space: string | undefined,
): AsyncGenerator<Entry> {
  let first: string | undefined;
  /** The users who have a space. */
  const housed = new Set<string>();
  /** Undefined once the place of the first user is decided. */
  let held: Entry[] | undefined = space === undefined ? [] : undefined;
  let isFirstAlone = true;

  function* placed(entry: Entry): Generator<Entry> {
    const user = entry.kind === 'draft' ? entry.user : undefined;
    if (user === undefined || (user === first && isFirstAlone)) return yield entry;
    if (!housed.has(user)) yield space === undefined ? remark(apart, spaceOfUser(user)) : remark(together);
    housed.add(user);
    yield space === undefined ? inSpace(entry as Draft, spaceOfUser(user)) : entry;
  }

  for await (const entry of entries) {
    const user = entry.kind === 'draft' ? entry.user : undefined;
    first ??= user;
    if (first === undefined || held === undefined) {
      yield* placed(entry);
      continue;
    }
    held.push(entry);
    isFirstAlone = user === undefined || user === first;
    if (isFirstAlone && held.length < heldMax) continue;
    for (const each of held) yield* placed(each);
    held = undefined;
  }
  yield* held ?? [];
}

/** A name that no space may have gets a hash, so that `Ann` and `ann` stay two users. */
function spaceOfUser(user: string): string {
  if (isSpaceId(`mem0-${user}`)) return `mem0-${user}`;
  const start = user.toLowerCase().slice(0, 40);
  return `mem0_${start.replace(/[^a-z\d]+/g, '-')}-${digest(user, 16)}`;
}

function inSpace({ fields, earlierFields, ...draft }: Draft, space: string): Draft {
  return {
    ...draft,
    fields: { ...fields, memory_space: space },
    ...(earlierFields && { earlierFields: { ...earlierFields, memory_space: space } }),
  };
}
