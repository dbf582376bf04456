/**
 * Pushes the batches of Socket.IO to the other members, and keeps each until its receiver confirms it, for many at once.
 *
 * A member's address is a topic that lasts as long as one feed, so what goes from one address to another has no gap. When either
 * changes, all that is unconfirmed is sent again, and the receiver drops repetitions. Without both addresses, as while a feed
 * is not open, batches go through the hub's mailboxes.
 */
import { after, EngramError, nowMs } from '@engram/kernel';
import { unlessAborted } from '@engram/kernel/internal/node';
import type { Devices } from '../devices.js';
import { encodeFeedMessage, type FeedMessage } from '../protocol/feed-messages.js';
import { Feed } from './feed.js';
import type { Router } from './router.js';

/** What may be unconfirmed for one member. A batch weighs more than its bytes, because a mailbox takes them one by one. */
const [windowBytes, overheadBytes] = [4 * 1024 * 1024, 4_096];
/** A batch that is confirmed soon dies young, and costs its sender no full garbage collection. */
const [confirmBytes, confirmMs] = [256 * 1024, 1_000];
const waitMs = 10_000;
const retryMs = 100;
const forms = { batch: 0, reminder: 1, confirmation: 2 };

export interface LanePorts {
  readonly name: string;
  readonly router: Router;
  readonly devices: Devices;
  /** Resolves when the member has taken the batch from its mailbox. */
  post(member: string, bytes: Buffer): Promise<unknown>;
  take(member: string, bytes: Buffer): Promise<void>;
  addressChanged(): void;
}

interface Batch {
  readonly number: number;
  readonly bytes: Buffer;
}

interface Lane {
  readonly member: string;
  readonly unconfirmed: Batch[];
  weight: number;
  /** Where all unconfirmed batches have been pushed to, on the present feed. */
  to?: string | undefined;
  isReminded?: boolean;
  isPosting?: boolean;
  release?: (() => void) | undefined;
  wake?: (() => void) | undefined;
}

/** What this process has yet to confirm to one sender. */
interface Owed {
  readonly member: string;
  /** The last batch that is taken, and the weight since the last confirmation. */
  number: number;
  weight: number;
  /** Resolves when the last batch that has arrived is taken. */
  taking: Promise<void> | undefined;
}

export class Lanes {
  address: string | undefined;
  readonly #ports: LanePorts;
  readonly #lanes = new Map<string, Lane>();
  /** By the address of the sender. */
  readonly #owed = new Map<string, Owed>();
  #addresses: Readonly<Record<string, string>> = {};
  #feed: Feed | undefined;
  #feeds = 0;
  #batches = 0;
  /** Collects the receivers of one batch, so that it is sent once. */
  #next: { readonly batch: Batch; readonly topics: string[] } | undefined;
  #owesSinceMs = Infinity;
  #cancelConfirming: (() => void) | undefined;

  constructor(ports: LanePorts) {
    this.#ports = ports;
  }

  open(): void {
    this.#feed = new Feed(this.#ports.router, this.#ports.devices.clock, {
      isLossless: true,
      received: (message) => this.#receive(message),
      lost: () => this.#setAddress(undefined),
    });
  }

  close(): void {
    this.#confirmAll();
    this.#feed?.close();
    for (const member of this.#lanes.keys()) this.drop(member);
    this.#feed = this.#next = this.address = undefined;
  }

  setAddresses(addresses: Readonly<Record<string, string>>): void {
    this.#addresses = addresses;
    this.#flush();
    for (const lane of this.#lanes.values()) this.#route(lane);
  }

  drop(member: string): void {
    this.#confirmed(this.#lanes.get(member), Infinity);
    this.#lanes.delete(member);
  }

  isUnconfirmed(member: string): boolean {
    return (this.#lanes.get(member)?.weight ?? 0) > 0;
  }

  /** Gives and requests all confirmations now. Returns whether there were any. */
  settle(): boolean {
    const hasOwed = [...this.#owed.values()].some(({ weight }) => weight > 0);
    const open = [...this.#lanes.values()].filter(({ weight }) => weight > 0);
    this.#confirmAll();
    for (const lane of open) this.#remind(lane);
    return hasOwed || open.length > 0;
  }

  /** One call at a time for each member. @param confirmsLater Whether this may resolve before the member has the batch. */
  async send(member: string, bytes: Buffer, signal: AbortSignal, confirmsLater: boolean): Promise<unknown> {
    const lane = this.#lanes.get(member) ?? this.#add(member);
    for (;;) {
      if (confirmsLater && lane.to && lane.weight < windowBytes) return this.#push(lane, bytes);
      if (lane.weight === 0) return unlessAborted(this.#ports.post(member, bytes), signal);
      this.#remind(lane);
      await unlessAborted(this.#progressOf(lane), signal);
      if (this.#lanes.get(member) !== lane) throw new EngramError('unavailable', `${member} is away.`);
    }
  }

  #add(member: string): Lane {
    const lane: Lane = { member, unconfirmed: [], weight: 0 };
    this.#lanes.set(member, lane);
    this.#route(lane);
    return lane;
  }

  #push(lane: Lane, bytes: Buffer): void {
    if (this.#next?.batch.bytes !== bytes) {
      this.#flush();
      this.#next = { batch: { number: ++this.#batches, bytes }, topics: [] };
      void Promise.resolve().then(this.#flush);
    }
    this.#next.topics.push(lane.to!);
    lane.unconfirmed.push(this.#next.batch);
    lane.weight += weightOf(bytes);
    lane.isReminded = false;
    this.#changed(lane);
  }

  readonly #flush = (): void => {
    const next = this.#next;
    this.#next = undefined;
    if (!next) return;
    this.#emit(next.topics, forms.batch, next.batch.number, next.batch.bytes);
    // Confirmations that travel with a batch wake no process by themselves.
    if (nowMs(this.#ports.devices.clock) >= this.#owesSinceMs + confirmMs / 2) this.#confirmAll();
  };

  #emit(topics: readonly string[], form: number, number = 0, payload?: Buffer): void {
    const from = this.address;
    if (from) this.#feed!.push(encodeFeedMessage({ kind: 'post', form, number, from, topics }), payload);
  }

  #remind(lane: Lane): void {
    if (!lane.to || lane.isReminded) return;
    lane.isReminded = true;
    this.#flush();
    this.#emit([lane.to], forms.reminder);
  }

  #progressOf(lane: Lane): Promise<void> {
    return new Promise((resolve, reject) => {
      const late = (): void => reject(new EngramError('unavailable', `${lane.member} has not taken the message.`));
      const cancel = after(this.#ports.devices.clock, waitMs, late);
      lane.wake = () => (cancel(), resolve());
    });
  }

  #setAddress(address: string | undefined): void {
    if (address === this.address) return;
    this.address = address;
    this.setAddresses(this.#addresses);
    this.#ports.addressChanged();
  }

  #route(lane: Lane): void {
    const to = this.address && this.#addresses[lane.member];
    if (to === lane.to) return;
    [lane.to, lane.isReminded] = [to, false];
    if (to) for (const { number, bytes } of lane.unconfirmed) this.#emit([to], forms.batch, number, bytes);
    else if (!lane.isPosting) void this.#postUnconfirmed(lane);
    this.#changed(lane);
  }

  async #postUnconfirmed(lane: Lane): Promise<void> {
    const { router, post } = this.#ports;
    lane.isPosting = true;
    while (!lane.to && lane.weight > 0 && !router.isClosing) {
      const { number, bytes } = lane.unconfirmed[0]!;
      await post(lane.member, bytes).then(
        () => this.#confirmed(lane, number),
        () => router.changed(retryMs),
      );
    }
    lane.isPosting = false;
  }

  #confirmed(lane: Lane | undefined, last: number): void {
    if (!lane) return;
    const count = lane.unconfirmed.findLastIndex(({ number }) => number <= last) + 1;
    for (const { bytes } of lane.unconfirmed.splice(0, count)) lane.weight -= weightOf(bytes);
    this.#changed(lane);
  }

  /** The process stays alive while a batch is on its way. */
  #changed(lane: Lane): void {
    if (lane.to && lane.weight > 0) lane.release ??= this.#ports.devices.keepAlive();
    else lane.release = void lane.release?.();
    lane.wake = void lane.wake?.();
  }

  #receive({ kind, form, number, from, payload }: FeedMessage): void {
    const { name, take } = this.#ports;
    if (kind === 'opened')
      return this.#feed!.push(encodeFeedMessage({ kind: 'subscribe', topics: [`${name} ${++this.#feeds}`] }));
    if (kind === 'answer') return this.#setAddress(`${name} ${this.#feeds}`);
    const known = this.#owed.get(from);
    const member = known?.member ?? from.slice(0, from.lastIndexOf(' '));
    if (form === forms.confirmation) this.#confirmed(this.#lanes.get(member), number);
    if (form === forms.reminder) void Promise.resolve(known?.taking).then(() => this.#confirm(from));
    if (form !== forms.batch) return;
    const owed = known ?? { member, number, weight: 0, taking: undefined };
    const taken = (): void => {
      if (owed.taking === taking) owed.taking = undefined;
      owed.number = number;
      if ((owed.weight += weightOf(payload)) >= confirmBytes) this.#confirm(from);
      else if (!this.#cancelConfirming) this.#confirmLater();
    };
    const taking: Promise<void> = take(member, payload).then(taken, taken);
    owed.taking = taking;
    this.#owed.set(from, owed);
  }

  #confirm(sender: string): void {
    const owed = this.#owed.get(sender);
    if (!owed?.weight) return;
    if (!owed.taking) this.#owed.delete(sender);
    owed.weight = 0;
    this.#emit([sender], forms.confirmation, owed.number);
  }

  #confirmLater(): void {
    const { clock } = this.#ports.devices;
    this.#owesSinceMs = nowMs(clock);
    this.#cancelConfirming = after(clock, confirmMs, () => this.#confirmAll());
  }

  #confirmAll(): void {
    this.#owesSinceMs = Infinity;
    this.#cancelConfirming = void this.#cancelConfirming?.();
    for (const sender of this.#owed.keys()) this.#confirm(sender);
  }
}

const weightOf = (bytes: Buffer): number => bytes.length + overheadBytes;
