/**
 * Whose a personal memory is. Where keys are used, the node records the id of the key, which a rotation keeps, and applies this rule
 * to each request. A memory without an owner is everybody's, and a node without keys has one owner.
 */
// The page bundles this file.
import type { EngramClientOptions } from '@engram/client';
import { originKeys, personal } from './origins.js';
import { isPersonal, projectIdOf, type Copy } from './repeats/copies.js';

/** Engram's own clients send it. A request without it gets metadata as it was sent. */
export const ownersHeader = 'x-engram-owners';

/** `own`: an agent calls, for which other people's memories do not exist. `shown`: all memories, each with its recorded owner. */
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
  readonly tags?: readonly string[] | undefined;
  readonly metadata?: Copy['metadata'] | undefined;
}

/** Stored data: the owner is recorded as `['key', ID]`. No filter asks whether a key exists, but one can ask for this member. */
const owned = 'key';
/** Stored data: a third member, for metadata that was sent as `{}`. */
const emptyMetadata = '{}';
/** Stored data: joins the owner that an import has claimed and the key that has imported it. That is nobody's id. */
const via = ' via ';

export const isOwnable = ({ tags = [], metadata }: Ownable): boolean => isPersonal({ tags, metadata: metadata! });

export function ownerOf(memory: Ownable): string | undefined {
  const recorded = memory.metadata?.[originKeys.owner];
  if (!Array.isArray(recorded) || recorded[0] !== owned || !isOwnable(memory)) return undefined;
  return String(recorded[1]);
}

export function withOwner<Memory extends Ownable>(memory: Memory, owner: string | undefined): Memory {
  if (owner === ownerOf(memory)) return memory;
  const sent = asSent(memory);
  if (owner === undefined) return sent;
  const isEmpty = sent.metadata !== undefined && Object.keys(sent.metadata).length === 0;
  const recorded = isEmpty ? [owned, owner, emptyMetadata] : [owned, owner];
  return { ...sent, metadata: { ...sent.metadata, [originKeys.owner]: recorded } };
}

function asSent<Memory extends Ownable>(memory: Memory): Memory {
  if (ownerOf(memory) === undefined) return memory;
  const { metadata, ...rest } = memory;
  const { [originKeys.owner]: recorded, ...sent } = metadata!;
  const hadMetadata = Object.keys(sent).length > 0 || (recorded as readonly unknown[]).includes(emptyMetadata);
  return (hadMetadata ? { ...rest, metadata: sent } : rest) as Memory;
}

/** The conditions of `match` that divide all memories among them. */
export const ownerFilters = (id: string | undefined) => ({
  ofNobody: { [originKeys.owner]: { ne: owned } },
  ofPerson: { [originKeys.owner]: { eq: id ?? '' } },
  ofOthers: { [originKeys.owner]: { eq: owned, ne: id ?? '' } },
});

export function mayRead({ id, ownsAll, view }: Person, memory: Ownable): boolean {
  return view !== 'own' || ownsAll || (ownerOf(memory) ?? id) === id;
}

export const mayChangeAll = ({ isAdmin, ownsAll, view }: Person): boolean => ownsAll || (isAdmin && view !== 'own');

/** A program pins its records to keep them from expiring, so a pin alone keeps only Engram's own clients away. */
export function mayChange(person: Person, memory: Ownable): boolean {
  const owner = ownerOf(memory);
  if (owner === undefined || mayChangeAll(person) || owner.split(via).at(-1) === person.id) return true;
  return (
    person.view === undefined &&
    projectIdOf({ metadata: memory.metadata! }) === undefined &&
    !memory.tags?.includes(personal)
  );
}

/**
 * The owner of a new personal memory. Only an admin can store one for somebody else.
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
  if (older !== undefined && isOwnable(older) && (isTrusted || ownerOf(older) === undefined)) return ownerOf(older);
  const [first] = claimed?.split(via) ?? [];
  return first !== undefined && first !== person.id && isKey(first) ? first + via + person.id : person.id;
}
