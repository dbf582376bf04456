import { plusMs, type EngramError, type Instant } from '@engram/kernel';
import { encodeMapMessage, type MapMessage, type Offer } from './map-messages.js';
import type { Transfer } from './transfer.js';

/** What became of a message. */
export type Outcome =
  | 'delivered'
  /** It is certain that this map does not run there. */
  | 'absent'
  /** The map runs there with another key. */
  | 'denied'
  /** No connection was made. */
  | 'unreachable'
  /** A new connection was closed without a byte of response, by a process that has died or by a balancer without a backend. */
  | 'dropped'
  /** A process is there, and has not responded. */
  | 'unanswered';

/** A request, whose outcome is reported with its number. */
export interface Call {
  readonly to: string;
  readonly bytes: Uint8Array;
  readonly number: number;
}

/** What a map that opens or closes knows of one peer. */
export interface Contact {
  readonly name: string;
  offer: Offer | undefined;
  transfer: Transfer | undefined;
  /** Of the last request that has one. */
  outcome: Outcome | undefined;
  /** Whether a process has ever been there. */
  hasAccepted: boolean;
  /** Its `dropped` requests. */
  drops: number;
  /** Whether it has dropped enough requests to count as absent, unless it has also done something else. */
  hasNoBackend: boolean;
  /** Set if it runs a release with which this one cannot work. */
  refusal: EngramError | undefined;
  /** Whether it has declined records for good. */
  hasDeclined: boolean;
  /** When it was first asked, has last made an offer, or its transfer has last advanced. */
  heardAt: Instant;
  /** An offer in response to an earlier question is out of date. */
  offersFrom: Instant;
  isListed: boolean;
  /** The number of the request that awaits its response. */
  call: number | undefined;
  /** Requests in a row without a response. */
  tries: number;
  nextAt: Instant | undefined;
}

/** Why a map asks its peers. A map that is `confirming` is open, and looks for a peer that has all its writes. */
export type Purpose = 'opening' | 'confirming' | 'closing';

/** How often a peer that is opening is asked whether it has finished. */
const openerPollMs = 40;
const pollMs = 500;
const retryMs = 50;
const triesMax = 8;
/**
 * An address that drops this many requests, and has never done anything else, is a balancer without a backend. A process that has
 * died drops one and refuses the next, and a proxy that gives up on a busy peer after 5 s uses up the time of the opening first.
 */
const dropsMax = 6;
/**
 * A process without file descriptors drops requests too. In a map without a merge, a write that misses the content of that process
 * replaces it. Such a map therefore also asks for this long, which is most of the time that an opening has.
 */
const strictDroppingMs = 20_000;

/** Whether a process may have been there. */
export const wasThere = (contact: Contact): boolean =>
  contact.hasAccepted || (contact.drops > 0 && !contact.hasNoBackend);

/** Whether a request may still get a response, as far as the link can tell. */
export function mayRespond(contact: Contact): boolean {
  const { outcome, isListed, refusal } = contact;
  if (!isListed || refusal) return false;
  return outcome !== 'absent' && outcome !== 'denied' && (outcome !== 'unreachable' || wasThere(contact));
}

export const isSilentFor = ({ heardAt }: Contact, ms: number, now: Instant): boolean => plusMs(heardAt, ms) <= now;

/** Whether its transfer has advanced within this time, and has not failed since. */
export const isAdvancing = (contact: Contact, ms: number, now: Instant): boolean =>
  contact.transfer !== undefined && contact.outcome === 'delivered' && !isSilentFor(contact, ms, now);

/** Asks each peer for its offer again and again, or runs a transfer with it. Repeats requests that get no response. */
export class Contacts {
  /** The peers that are known to run, and that no connection reaches. So they are not merely busy. */
  routeless: ReadonlySet<string> = new Set();
  readonly #all = new Map<string, Contact>();
  readonly #purpose: Purpose;
  readonly #answerMs: number;
  readonly #droppingMs: number;
  #calls: number;

  /** @param calls The highest number of a call so far. The outcome of an earlier call may still come. */
  constructor(purpose: Purpose, answerMs: number, isStrict = false, calls = 0) {
    this.#droppingMs = isStrict ? strictDroppingMs : 0;
    this.#purpose = purpose;
    this.#answerMs = answerMs;
    this.#calls = calls;
  }

  get all(): readonly Contact[] {
    return [...this.#all.values()];
  }

  setPeers(names: ReadonlySet<string>, now: Instant): void {
    // A source that shuts down may leave the DNS before the copy has ended.
    for (const contact of this.#all.values())
      contact.isListed = names.has(contact.name) || (this.#purpose === 'opening' && contact.transfer !== undefined);
    for (const name of names)
      if (!this.#all.has(name))
        this.#all.set(name, {
          name,
          offer: undefined,
          transfer: undefined,
          outcome: undefined,
          hasAccepted: false,
          drops: 0,
          hasNoBackend: false,
          refusal: undefined,
          hasDeclined: false,
          heardAt: now,
          offersFrom: now,
          isListed: true,
          call: undefined,
          tries: 0,
          nextAt: now,
        });
  }

  /** Without a transfer, the peer is asked for a fresh offer. */
  begin(contact: Contact, transfer: Transfer | undefined, now: Instant): void {
    contact.transfer = transfer;
    if (!transfer) {
      contact.offer = undefined;
      contact.offersFrom = now;
    }
    this.#responded(contact, now, 0);
  }

  offered(from: string, offer: Offer, now: Instant): void {
    const contact = this.#all.get(from);
    if (!contact || contact.transfer?.isDone) return;
    if (offer.askedAt !== undefined && offer.askedAt < contact.offersFrom) return;
    // The response to a repeated question.
    if (contact.transfer && offer.id === contact.offer?.id) return;
    contact.offer = offer;
    contact.refusal = undefined;
    contact.transfer = undefined;
    this.#responded(contact, now, offer.phase === 'opening' ? openerPollMs : pollMs);
  }

  refuse(name: string, refusal: EngramError): void {
    const contact = this.#all.get(name);
    if (contact && !contact.transfer) contact.refusal = refusal;
  }

  declined(name: string): void {
    const contact = this.#all.get(name);
    if (contact) contact.hasDeclined = true;
  }

  /** Takes any other message of a transfer or a comparison. */
  received(from: string, message: MapMessage, now: Instant): void {
    const contact = this.#all.get(from);
    const transfer = contact?.transfer;
    if (transfer && !transfer.isDone) this.#advance(contact, () => transfer.received(message), now);
  }

  called({ to, number }: Omit<Call, 'bytes'>, outcome: Outcome, now: Instant): void {
    const contact = this.#all.get(to);
    if (contact?.call !== number) return;
    if (outcome === 'dropped') {
      contact.drops += 1;
      contact.hasNoBackend = contact.drops >= dropsMax && isSilentFor(contact, this.#droppingMs, now);
    }
    contact.outcome = outcome === 'dropped' && !wasThere(contact) ? 'absent' : outcome;
    contact.hasAccepted ||= outcome === 'delivered' || outcome === 'unanswered';
    const pauseMs = outcome === 'delivered' ? this.#answerMs : retryMs;
    contact.nextAt = plusMs(now, pauseMs * Math.min(contact.tries, triesMax));
    if (outcome === 'delivered') this.#advance(contact, () => contact.transfer?.delivered?.() ?? false, now);
  }

  /** The requests that are due. */
  take(now: Instant): readonly Call[] {
    const calls: Call[] = [];
    for (const contact of this.#all.values()) {
      if (!isActive(contact) || contact.nextAt! > now) continue;
      this.#calls += 1;
      contact.call = this.#calls;
      contact.tries += 1;
      contact.nextAt = undefined;
      const bytes = contact.transfer?.request() ?? this.#ask(now);
      calls.push({ to: contact.name, bytes, number: this.#calls });
    }
    return calls;
  }

  /** The next request, or the next moment after `now` at which a peer has been silent for one of these times. */
  nextWake(now: Instant, silencesMs: readonly number[]): Instant | undefined {
    let next: Instant | undefined;
    for (const contact of this.#all.values()) {
      const times = silencesMs.map((ms) => plusMs(contact.heardAt, ms)).filter((at) => at > now);
      if (isActive(contact)) times.push(contact.nextAt!);
      for (const at of times) if (next === undefined || at < next) next = at;
    }
    return next;
  }

  #ask(at: Instant): Uint8Array {
    const forTime = this.#purpose === 'confirming' ? 'routine' : undefined;
    return encodeMapMessage({ kind: 'ask', isOpening: this.#purpose === 'opening', at, forTime });
  }

  #advance(contact: Contact, step: () => boolean, now: Instant): void {
    const { heardAt, transfer } = contact;
    const before = transfer?.progress;
    if (step()) this.#responded(contact, now, 0);
    const hasAdvanced = transfer?.progress !== before;
    contact.heardAt = hasAdvanced ? now : heardAt;
    if (hasAdvanced) contact.tries = Math.min(contact.tries, 1);
  }

  #responded(contact: Contact, now: Instant, pauseMs: number): void {
    contact.outcome = 'delivered';
    contact.hasAccepted = true;
    contact.heardAt = now;
    contact.call = undefined;
    contact.tries = 0;
    contact.nextAt = plusMs(now, pauseMs);
  }
}

const isActive = ({ isListed, nextAt, transfer }: Contact): boolean =>
  isListed && nextAt !== undefined && !transfer?.isDone;
