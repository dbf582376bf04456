/**
 * Whose a personal memory is. Where keys are used, the node records the id of the key, which a rotation keeps, and applies this rule
 * to each request. What an agent says without a project has an owner too, which only keeps two people's repeats apart.
 *
 * A memory without an owner is everybody's, and a node without keys has one owner.
 */
// The page bundles this file.
import type { EngramClientOptions } from '@engram/client';
import { withHeader } from './client-headers.js';
import { originKeys, personal } from './origins.js';
import { isPersonal, projectIdOf, textKey, type Copy } from './repeats/copies.js';
import { isMarked } from './repeats/marks.js';

/** Engram's own clients send it. A request without it gets metadata as it was sent. */
export const ownersHeader = 'x-engram-owners';

/** `own`: an agent calls, for which other people's personal memories do not exist. `shown`: all memories, each with its recorded owner. */
export type OwnersView = 'own' | 'shown';

export function withView(view: OwnersView, options: EngramClientOptions): EngramClientOptions {
  return withHeader(options, ownersHeader, view);
}

export interface Person {
  /** The id of the API key. Undefined without one. */
  readonly id: string | undefined;
  /** May change everybody's memories, and import them for their owners. */
  readonly isAdmin: boolean;
  /** Whoever has the data directory needs no key, and is the one owner. */
  readonly ownsAll: boolean;
  readonly view: OwnersView | undefined;
}

interface Ownable {
  readonly id?: string | undefined;
  readonly tags?: readonly string[] | undefined;
  readonly metadata?: Copy['metadata'] | undefined;
}

type Version = Ownable & Pick<Copy, 'content'>;

/** Stored data: the owner is recorded as `[kind, id]`. No filter asks whether a key exists, but one can ask for a member. */
const kinds = { personal: 'key', said: 'said' } as const;
/** Stored data: a third member, for metadata that was sent as `{}`. */
const emptyMetadata = '{}';
/** Stored data: joins the owner that an import has claimed and the key that has imported it. That is nobody's id. */
const via = ' via ';

function kindOf({ id, tags = [], metadata = {} }: Ownable): string | undefined {
  const recorded = metadata[originKeys.owner];
  // The later versions of a personal memory may have any tags.
  if (isPersonal({ tags, metadata }) || (Array.isArray(recorded) && recorded[0] === kinds.personal))
    return kinds.personal;
  return id !== undefined && isMarked({ id }) && projectIdOf({ metadata }) === undefined ? kinds.said : undefined;
}

export const isOwnable = (memory: Ownable): boolean => kindOf(memory) !== undefined;

export function ownerOf(memory: Ownable): string | undefined {
  const recorded = memory.metadata?.[originKeys.owner];
  return Array.isArray(recorded) && recorded[0] === kindOf(memory) ? String(recorded[1]) : undefined;
}

/** Undefined for a memory that is not personal. */
export function personOf(memory: Ownable): string | undefined {
  const owner = ownerOf(memory);
  return owner !== undefined && kindOf(memory) === kinds.personal ? owner : undefined;
}

export function withOwner<Memory extends Ownable>(
  memory: Memory,
  owner: string | undefined,
  kind = kindOf(memory),
): Memory {
  if (owner === ownerOf(memory) && kind === kindOf(memory)) return memory;
  const sent = asSent(memory);
  if (owner === undefined) return sent;
  const isEmpty = sent.metadata !== undefined && Object.keys(sent.metadata).length === 0;
  const recorded = [kind, owner, ...(isEmpty ? [emptyMetadata] : [])];
  return { ...sent, metadata: { ...sent.metadata, [originKeys.owner]: recorded } };
}

function asSent<Memory extends Ownable>(memory: Memory): Memory {
  if (ownerOf(memory) === undefined) return memory;
  const { metadata, ...rest } = memory;
  const { [originKeys.owner]: recorded, ...sent } = metadata!;
  const hadMetadata = Object.keys(sent).length > 0 || (recorded as readonly unknown[]).includes(emptyMetadata);
  return (hadMetadata ? { ...rest, metadata: sent } : rest) as Memory;
}

/** Conditions of `match`. The first two find all that a person's agents may read, each memory once, and the third the rest. */
export const ownerFilters = (id: string | undefined) => ({
  ofEverybody: { [originKeys.owner]: { ne: kinds.personal } },
  ofPerson: { [originKeys.owner]: { eq: id ?? '', ne: kinds.said } },
  ofOthers: { [originKeys.owner]: { eq: kinds.personal, ne: id ?? '' } },
});

export function mayRead({ id, ownsAll, view }: Person, memory: Ownable): boolean {
  return view !== 'own' || ownsAll || (personOf(memory) ?? id) === id;
}

export function asSeenBy<Memory extends Ownable>({ id, ownsAll, view }: Person, memory: Memory): Memory {
  const seesOwner = view === 'shown' || (view === 'own' && !ownsAll && ownerOf(memory) !== id);
  return seesOwner ? memory : asSent(memory);
}

export const mayChangeAll = ({ isAdmin, ownsAll, view }: Person): boolean => ownsAll || (isAdmin && view !== 'own');

/** A program pins its records to keep them from expiring, so a pin alone keeps only Engram's own clients away. */
export function isOnlyPinned({ tags = [], metadata = {} }: Ownable): boolean {
  return isPersonal({ tags, metadata }) && projectIdOf({ metadata }) === undefined && !tags.includes(personal);
}

export const isRecordFor = ({ view }: Person, memory: Ownable): boolean => view === undefined && isOnlyPinned(memory);

export function mayChange(person: Person, memory: Ownable): boolean {
  const owner = personOf(memory);
  if (owner === undefined || mayChangeAll(person) || owner.split(via).at(-1) === person.id) return true;
  return isRecordFor(person, memory);
}

/**
 * A new memory with its owner. Only an admin can store one for somebody else.
 *
 * A version has the readers of the one that it replaces, whatever its tags are. So no personal text reaches others, and none takes
 * the place of what they share.
 *
 * @param replaced What it supersedes or overwrites, its predecessor first. The person may change each.
 * @param isKey Whether the cluster has a key with this id. An export of another cluster names others.
 * @param isInBatch An admin imports the chains of releases without owners in batches, and they must arrive whole.
 * @returns undefined if it is meant to be personal, and would replace a shared memory
 */
export function withOwnerOfNew<Draft extends Version>(
  person: Person,
  draft: Draft,
  replaced: readonly Version[],
  isKey: (id: string) => boolean,
  isInBatch: boolean,
): Draft | undefined {
  const claimed = ownerOf(draft);
  const isTrusted = mayChangeAll(person);
  if (claimed !== undefined && isTrusted) return draft;
  const [first] = claimed?.split(via) ?? [];
  const writer = first !== undefined && first !== person.id && isKey(first) ? first + via + person.id : person.id;
  const personalOne = replaced.find((older) => personOf(older) !== undefined && !isRecordFor(person, older));
  if (personalOne === undefined && kindOf(draft) !== kinds.personal)
    return isOwnable(draft) ? withOwner(draft, writer) : draft;
  const owner = personalOne !== undefined && isTrusted ? personOf(personalOne) : writer;
  // Who pins their own words, or joins them to a personal memory, takes nothing from others.
  const takesOwnWords = personalOne !== undefined || isOnlyPinned(draft);
  const shared = replaced.filter(
    (older) => personOf(older) === undefined && !(takesOwnWords && ownerOf(older) === person.id),
  );
  if (shared.length === 0 || owner === undefined) return withOwner(draft, owner, kinds.personal);
  const staysShared = (older: Version): boolean =>
    isRecordFor(person, draft) ||
    (isTrusted && kindOf(older) === kinds.personal && (isInBatch || isOnlyPinned(draft))) ||
    (textKey(older.content) === textKey(draft.content) && (isOnlyPinned(draft) || isMeantPersonal(older)));
  if (personalOne === undefined && shared.every(staysShared)) return withOwner(draft, undefined);
  return isTrusted && isInBatch ? withOwner(draft, owner, kinds.personal) : undefined;
}

/** Whether more than a pin makes it personal. */
export const isMeantPersonal = (memory: Ownable): boolean => kindOf(memory) === kinds.personal && !isOnlyPinned(memory);
