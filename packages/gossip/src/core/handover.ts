import type { Instant } from '@engram/kernel';
import { isAdvancing, isSilentFor, mayRespond, type Contact, type Contacts } from './contacts.js';
import type { GivingWalk } from './tree-walk.js';

export interface HandoverResult {
  /** The peer that stays, and has all that this map had. */
  readonly heir: string | undefined;
  /** The peers that may be running, and have not responded. */
  readonly silent: readonly string[];
}

export interface Closer {
  readonly id: string;
  readonly tree: string;
  /** The peers that were opening a moment ago, and may be copying this map. */
  readonly openers: ReadonlySet<string>;
  walkTo(): GivingWalk;
}

/** A closing map stops waiting for a peer that has been silent for this long. */
export const closingSilenceMs = 5_000;
/** After this silence, a second peer is tried. */
const patienceMs = 1_000;

/**
 * Decides when a map may close: when one peer that stays open has all its records, and no peer is still opening.
 *
 * The state of each peer follows from its contact:
 *
 * | state      | contact                     | next                                                                     |
 * |------------|-----------------------------|--------------------------------------------------------------------------|
 * | asked      | no offer                    | its offer makes it opening, open or closing                              |
 * | opening    | offer `opening`             | is asked again until it is open, and delays the end even beside an heir  |
 * | open       | offer `open`, no transfer   | walked, unless there is an heir or another walk advances                 |
 * | walked     | a transfer                  | heir if it lacked nothing, and rechecked if it was given records         |
 * | rechecked  | in `#given`, no offer       | heir if the same start is still open, and otherwise as its offer says    |
 * | heir       | `#heir`                     | final                                                                    |
 * | closing    | offer `closing`             | is no heir, and delays nothing                                           |
 * | declining  | has refused a record        | is no heir, and delays nothing                                           |
 * | given up   | absent, or silent for 5 s   | delays nothing; without an heir, a silent one is named in the result     |
 */
export class Handover {
  readonly silencesMs = [patienceMs, closingSilenceMs];
  readonly #contacts: Contacts;
  readonly #closer: Closer;
  /** By peer, the start of its map that was given records. It may have begun to close before it got them. */
  readonly #given = new Map<string, string>();
  #heir: string | undefined;

  constructor(contacts: Contacts, closer: Closer) {
    this.#contacts = contacts;
    this.#closer = closer;
  }

  /** The peer that is open, and has all that this map had at the beginning. */
  get heir(): string | undefined {
    return this.#heir;
  }

  /** Begins the transfers that are needed. Undefined while the handover goes on. */
  decide(now: Instant): HandoverResult | undefined {
    const { id, tree, openers } = this.#closer;
    const others = this.#contacts.all.filter(({ offer }) => !offer || (offer.id !== id && offer.tree === tree));
    const peers = others.filter(({ hasDeclined }) => !hasDeclined);
    for (const contact of peers) this.#checkHeir(contact, now);
    const alive = peers.filter((contact) => mayRespond(contact) && !isSilentFor(contact, closingSilenceMs, now));
    const staying = alive.filter(({ offer }) => offer?.phase === 'open');
    if (this.#heir === undefined) {
      this.#giveToOneOf(staying, now);
      if (staying.length > 0 || alive.some(({ offer }) => !offer)) return undefined;
    }
    if (alive.some(({ name, offer }) => (offer ? offer.phase === 'opening' : openers.has(name)))) return undefined;
    const silent = peers.filter(
      ({ isListed, outcome, offer }) => isListed && outcome !== 'absent' && offer?.phase !== 'closing',
    );
    return { heir: this.#heir, silent: this.#heir === undefined ? silent.map(({ name }) => name) : [] };
  }

  #checkHeir(contact: Contact, now: Instant): void {
    const { name, offer, transfer } = contact;
    if (this.#heir !== undefined || offer?.phase !== 'open') return;
    if (this.#given.get(name) === offer.id) this.#heir = name;
    else if (!transfer?.isDone) return;
    else if (!(transfer as GivingWalk).hasGiven) this.#heir = name;
    else {
      this.#given.set(name, offer.id);
      this.#contacts.begin(contact, undefined, now);
    }
  }

  #giveToOneOf(peers: readonly Contact[], now: Instant): void {
    if (peers.some((contact) => isAdvancing(contact, patienceMs, now))) return;
    const next = peers.find(({ transfer, outcome }) => !transfer && outcome === 'delivered');
    if (next) this.#contacts.begin(next, this.#closer.walkTo(), now);
  }
}
