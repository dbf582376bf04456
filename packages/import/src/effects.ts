/** A file is data. Only Engram's exact names of fields do more than describe a memory, and an import says so for each. */
import { metadataKeys, pinnedTag } from '@engram/memory/internal/choices';
import { originKeys, personal } from '@engram/agents/origins';
import { isObject, keyIn, type Fields } from './entries.js';

export const tagsEffect =
  'the field tags sets tags; a memory with the name of a project as a tag is shown to each session of that project';
export const expiredEffect = 'a record whose time of expiry has passed is not stored';
export const idEffect = 'the field id sets the id of a memory; a later import cannot change the memory with that id';
export const spaceEffect = 'the field memory_space sets the space of a memory; --space overrules it';

const ofProject = [originKeys.project, originKeys.remembered, originKeys.clone, originKeys.within, originKeys.optedOut];

/** What the fields do to a memory for as long as it exists, in the words of the import. */
export function lastingEffectsOf(fields: Fields): string[] {
  const tags: unknown[] = Array.isArray(fields['tags']) ? fields['tags'] : [];
  const metadata = isObject(fields['metadata']) ? fields['metadata'] : {};
  return [
    metadataKeys.expiresAt in metadata && 'a memory has a time of expiry, and is deleted at that time',
    tags.includes(pinnedTag) &&
      `the tag ${pinnedTag} keeps a memory from expiring, and agents begin their sessions with it`,
    tags.includes(personal) && `the tag ${personal} makes a memory hold in every project`,
    metadataKeys.supersedes in metadata && `${metadataKeys.supersedes} hides the memory that it names from recalls`,
    keyIn(fields) !== undefined && 'a memory has a key, and replaces what an earlier import has put under that key',
    ofProject.some((key) => key in metadata) && `metadata such as ${originKeys.project} assigns a memory to a project`,
  ].filter((effect) => effect !== false);
}
