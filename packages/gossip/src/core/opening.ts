import type { EngramError, Instant } from '@engram/kernel';
import { isAdvancing, isSilentFor, mayRespond, wasThere, type Contact, type Contacts } from './contacts.js';
import type { Transfer } from './transfer.js';

export type OpeningResult =
  | {
      readonly kind: 'opened';
      /** Undefined if no peer was there to copy. */
      readonly source: string | undefined;
      /** The peers that had nothing that this map now lacks. */
      readonly contained: ReadonlySet<string>;
    }
  | { readonly kind: 'not-opened'; readonly peer: string; readonly cause: OpeningFailure };

/** An error says why the release of the peer is refused. */
export type OpeningFailure = 'silent' | 'gone' | 'denied' | 'other-kind' | EngramError;

export interface Opener {
  readonly id: string;
  readonly tree: string;
  /** Whether it is of use to know of every peer that it has nothing more. */
  readonly wantsAll: boolean;
  /** Whether the opening also fails for a single peer with another key, and for one that leaves the list without a word. */
  readonly isStrict: boolean;
  /** Whether its file has content. */
  readonly hasRecords: boolean;
  transferFrom(peer: string): Transfer;
}

/** The opening fails when the only peers that may have content have been silent for this long. */
export const openingSilenceMs = 30_000;
/** After this silence a second source is tried, and a map that has its copy stops waiting for other peers. */
const patienceMs = 2_000;
/** Openers that wait for each other count their distance up to this, and then know that none of them leads to content. */
const distanceMax = 6;

/**
 * Decides when a map has opened. Once a peer has held a connection open, no timer ends the opening well: it needs a whole copy,
 * or the word of every such peer that it has no content and is not about to get any.
 */
export class Opening {
  readonly silencesMs = [patienceMs, openingSilenceMs];
  /** For the offer of this map. */
  distance: number | undefined = 0;
  readonly #contacts: Contacts;
  readonly #opener: Opener;
  /** By peer, the start of its map that had content. */
  readonly #holders = new Map<string, string>();
  /** Whether the copy comes from a map that has only its own file so far. */
  #isColdStart = false;

  constructor(contacts: Contacts, opener: Opener) {
    this.#contacts = contacts;
    this.#opener = opener;
  }

  /** Begins the transfers that are needed. Undefined while the opening goes on. */
  decide(now: Instant): OpeningResult | undefined {
    const peers = this.#contacts.all.filter(({ offer }) => offer?.id !== this.#opener.id);
    const copied = peers.find(({ transfer }) => transfer?.isDone);
    if (copied) return this.#awaitsTheRest(peers, now) ? undefined : this.#opened(copied);

    for (const contact of peers) this.#noteContent(contact);
    const alive = peers.filter((contact) => mayRespond(contact) && !isSilentFor(contact, openingSilenceMs, now));
    const withRecords = alive.filter((contact) => this.#hasRecords(contact));
    const sources = withRecords.filter(({ offer }) => offer!.phase !== 'opening');
    this.distance = sources.length > 0 ? 0 : distanceOf(alive);
    if (sources.length > 0) return this.#copyOneOf(sources, now);
    if (this.distance !== undefined) return undefined;

    const failure = this.#failureOf(this.#withoutRouteless(peers, withRecords.length > 0), now);
    if (failure) return failure;
    this.#isColdStart = withRecords.length > 0;
    if (this.#isColdStart) return this.#copyOneOf(withRecords, now);
    return this.#opened(alive.find(({ offer }) => offer?.phase !== 'opening'));
  }

  #hasRecords({ offer }: Contact): boolean {
    return offer?.tree === this.#opener.tree && offer.hasRecords;
  }

  #noteContent(contact: Contact): void {
    const { name, offer } = contact;
    if (!offer || offer.phase === 'opening') return;
    if (this.#hasRecords(contact)) this.#holders.set(name, offer.id);
    // Its keys have expired.
    else if (this.#holders.get(name) === offer.id) this.#holders.delete(name);
  }

  #copyOneOf(sources: readonly Contact[], now: Instant): undefined {
    if (sources.some((contact) => isAdvancing(contact, patienceMs, now))) return;
    const unused = sources.filter(({ transfer, outcome }) => !transfer && outcome === 'delivered');
    const next = unused.find(({ offer }) => offer!.phase === 'open') ?? unused[0];
    if (next) this.#contacts.begin(next, this.#opener.transferFrom(next.name), now);
  }

  /** A peer behind a firewall must not keep the others from opening with the content of their files. */
  #withoutRouteless(peers: readonly Contact[], hasPeerRecords: boolean): readonly Contact[] {
    if (!hasPeerRecords && !this.#opener.hasRecords) return peers;
    return peers.filter(({ name }) => !this.#contacts.routeless.has(name) || this.#holders.has(name));
  }

  #failureOf(peers: readonly Contact[], now: Instant): OpeningResult | undefined {
    // Swim strikes a busy member from the list like a dead one. Only an open map can say that there is no content to miss.
    const countsUnlisted = this.#opener.isStrict && !peers.some(({ offer }) => offer?.phase === 'open');
    const excusesStrangers = !this.#opener.isStrict && hasKeyOfMajority(peers);
    for (const contact of peers) {
      if (contact.outcome === 'denied' && excusesStrangers) continue;
      const cause = this.#causeAt(contact, countsUnlisted, now);
      if (cause) return { kind: 'not-opened', peer: contact.name, cause };
    }
    return undefined;
  }

  /** Why a peer that is no source keeps this map from opening without a copy. */
  #causeAt(contact: Contact, countsUnlisted: boolean, now: Instant): OpeningFailure | undefined {
    const { name, offer, outcome, isListed } = contact;
    if (contact.refusal) return contact.refusal;
    if (offer && offer.tree !== this.#opener.tree) return 'other-kind';
    if (outcome === 'denied') return 'denied';
    const isThere = (isListed || countsUnlisted) && (wasThere(contact) || outcome === undefined);
    const mayHoldContent = this.#holders.has(name) || (!offer && isThere);
    if (!mayHoldContent) return undefined;
    return mayRespond(contact) && isSilentFor(contact, openingSilenceMs, now) ? 'silent' : 'gone';
  }

  #awaitsTheRest(peers: readonly Contact[], now: Instant): boolean {
    if (!this.#opener.wantsAll && !this.#isColdStart) return false;
    const rest = peers.filter(
      (contact) => !contact.transfer?.isDone && mayRespond(contact) && !isSilentFor(contact, patienceMs, now),
    );
    for (const contact of rest)
      if (!contact.transfer && this.#hasRecords(contact))
        this.#contacts.begin(contact, this.#opener.transferFrom(contact.name), now);
    return rest.some(({ offer, transfer }) => !offer || transfer);
  }

  #opened(source: Contact | undefined): OpeningResult {
    const contained = this.#contacts.all.filter(
      ({ offer, transfer }) => transfer?.isDone || offer?.id === this.#opener.id || offer?.hasRecords === false,
    );
    return { kind: 'opened', source: source?.name, contained: new Set(contained.map(({ name }) => name)) };
  }
}

/** Undefined if no peer may still lead to content. */
function distanceOf(peers: readonly Contact[]): number | undefined {
  const distance = Math.min(...peers.map(({ offer }) => (offer ? (offer.distance ?? Infinity) + 1 : 0)));
  return distance <= distanceMax ? distance : undefined;
}

/** Whether most of the maps that have responded, this one included, have its key. The others are strangers at reused addresses. */
function hasKeyOfMajority(peers: readonly Contact[]): boolean {
  const denying = peers.filter(({ outcome }) => outcome === 'denied');
  const accepting = peers.filter(({ offer, outcome }) => offer && outcome !== 'denied');
  return accepting.length + 1 > denying.length;
}
