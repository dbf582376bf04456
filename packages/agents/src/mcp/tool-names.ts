/**
 * Models send "null" for no value, and `["a"]` in a string for one. A space, a tag, an author or an id can also really
 * have such a name, so the stored memories decide: it is a name if one of them has it.
 */
import type { EngramClient } from '@engram/client';
import { EngramError } from '@engram/kernel';
import { describeValue, isMemoryId } from '@engram/kernel/internal/core';
import { metadataKeys } from '@engram/memory/internal/choices';
import { isNullWord, itemsIn, nameArguments } from './tool-arguments.js';

type Memories = Pick<EngramClient, 'recall' | 'list' | 'get'>;
type NameArgument = (typeof nameArguments)[number];
type Names = { readonly [Name in NameArgument]?: string | undefined } & { readonly tags?: string[] | undefined };

/** The arguments as they are meant. Give it only optional ones, and `tags` only if they are a filter. */
export async function resolveNames<Given extends Names>(memories: Memories, given: Given): Promise<Given> {
  const meant: { -readonly [Name in keyof Names]: Names[Name] } = { ...given };
  for (const argument of nameArguments) {
    const value = given[argument];
    if (value === undefined) continue;
    const items = isNullWord(value) ? [] : itemsIn(value);
    if (items === undefined || (await isInUse(memories, argument, value, meant.space))) continue;
    if (items.length > 1)
      throw new EngramError('invalid_argument', `${argument} is ${describeValue(value)}, but takes one value`, {
        hint: 'Make one call for each.',
      });
    meant[argument] = items[0];
  }
  const [tag, ...otherTags] = given.tags ?? [];
  if (isNullWord(tag) && otherTags.length === 0 && !(await isInUse(memories, 'tag', tag!, meant.space)))
    meant.tags = undefined;
  return meant as Given;
}

async function isInUse(memories: Memories, argument: NameArgument, name: string, space?: string): Promise<boolean> {
  const where = { ...(space !== undefined && { space }) };
  if (argument === 'space')
    return memories.list({ space: name, limit: 1 }).then(
      (page) => hasAny(page, argument, name),
      (error: { code?: string }) => {
        if (error.code === 'invalid_argument' || error.code === 'forbidden') return false;
        throw error;
      },
    );
  if (argument !== 'tag' && argument !== 'written_by')
    return isMemoryId(name) && (await memories.get(name, where)) !== undefined;
  const cue = argument === 'tag' ? { tags: [name] } : { metadata: { [metadataKeys.writtenBy]: name } };
  return hasAny(await memories.recall({ ...cue, superseded: true }, { limit: 1, ...where }), argument, name);
}

function hasAny(
  { memories, partial }: { readonly memories: readonly unknown[]; readonly partial?: boolean },
  argument: NameArgument,
  name: string,
): boolean {
  if (memories.length > 0 || partial !== true) return memories.length > 0;
  throw new EngramError(
    'unavailable',
    `${argument} is ${describeValue(name)}, and not all memories can be reached to tell whether that is a name`,
    { hint: `Leave ${argument} out if you mean none, or try again later.` },
  );
}
