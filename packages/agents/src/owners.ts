/**
 * Whose a personal memory is. Where keys are used, the node records the id of the key, which a rotation keeps, and applies this rule
 * to each request. What an agent says without a project has an owner too, which only keeps two people's repeats apart.
 *
 * A memory without an owner is everybody's, and a node without keys has one owner.
 */
// The page bundles this file.
import type { EngramClientOptions } from '@engram/client';
import { originKeys, personal } from './origins.js';
import { isPersonal, projectIdOf, type Copy } from './repeats/copies.js';
import { isMarked } from './repeats/marks.js';

/** Engram's own clients send it. A request without it gets metadata as it was sent. */
export const ownersHeader = 'x-engram-owners';

/** `own`: an agent calls, for which other people's personal memories do not exist. `shown`: all memories, each with its recorded owner. */
export type OwnersView = 'own' | 'shown';

type Fetch = NonNullable<EngramClientOptions['fetch']>;

/** For an `EngramClient`. */
export function withView(view: OwnersView, send: Fetch = (url, init) => fetch(url, init)): Fetch {
  return (url, init) => send(url, { ...init, headers: { ...(init.headers as object), [ownersHeader]: view } });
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

/** Stored data: the owner is recorded as `[kind, id]`. No filter asks whether a key exists, but one can ask for a member. */
const kinds = { personal: 'key', said: 'said' } as const;
/** Stored data: a third member, for metadata that was sent as `{}`. */
const emptyMetadata = '{}';
/** Stored data: joins the owner that an import has claimed and the key that has imported it. That is nobody's id. */
const via = ' via ';

function kindOf({ id, tags = [], metadata = {} }: Ownable): string | undefined {
  if (isPersonal({ tags, metadata })) return kinds.personal;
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

export function withOwner<Memory extends Ownable>(memory: Memory, owner: string | undefined): Memory {
  if (owner === ownerOf(memory)) return memory;
  const sent = asSent(memory);
  if (owner === undefined) return sent;
  const isEmpty = sent.metadata !== undefined && Object.keys(sent.metadata).length === 0;
  const recorded = [kindOf(memory), owner, ...(isEmpty ? [emptyMetadata] : [])];
  return { ...sent, metadata: { ...sent.metadata, [originKeys.owner]: recorded } };
}

function asSent<Memory extends Ownable>(memory: Memory): Memory {
  if (ownerOf(memory) === undefined) return memory;
  const { metadata, ...rest } = memory;
  const { [originKeys.owner]: recorded, ...sent } = metadata!;
  const hadMetadata = Object.keys(sent).length > 0 || (recorded as readonly unknown[]).includes(emptyMetadata);
  return (hadMetadata ? { ...rest, metadata: sent } : rest) as Memory;
}

/** Conditions of `match`. The first two find all that a person's agents may read, and the third the rest. */
export const ownerFilters = (id: string | undefined) => ({
  ofEverybody: { [originKeys.owner]: { ne: kinds.personal } },
  ofPerson: { [originKeys.owner]: { eq: id ?? '' } },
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
export function mayChange(person: Person, memory: Ownable): boolean {
  const owner = personOf(memory);
  if (owner === undefined || mayChangeAll(person) || owner.split(via).at(-1) === person.id) return true;
  return (
    person.view === undefined &&
    projectIdOf({ metadata: memory.metadata! }) === undefined &&
    !memory.tags?.includes(personal)
  );
}

/**
 * The owner of a new memory. Only an admin can store one for somebody else.
 *
 * @param older The memory that it supersedes. The next version of everybody's memory is everybody's too.
 * @param isKey Whether the cluster has a key with this id. An export of another cluster names others.
 */
export function ownerOfNew(
  person: Person,
  draft: Ownable,
  older: Ownable | undefined,
  isKey: (id: string) => boolean,
): string | undefined {
  const claimed = ownerOf(draft);
  const isTrusted = mayChangeAll(person);
  if (claimed !== undefined && isTrusted) return claimed;
  const followsPersonal = older !== undefined && kindOf(older) === kinds.personal;
  if (followsPersonal && (isTrusted || ownerOf(older) === undefined)) return ownerOf(older);
  const [first] = claimed?.split(via) ?? [];
  return first !== undefined && first !== person.id && isKey(first) ? first + via + person.id : person.id;
}
