import { instant, plusMs, type Instant, type NodeId } from '@engram/kernel';
import { encodeMessage } from '../transport/codec.js';
import type { PacketWriter } from '../transport/packet-writer.js';
import type { SwimContext } from '../swim-context.js';
import type { Claim } from '../transport/wire.js';

/**
 * New members per second that are admitted without a check. A cluster gains more only while it starts, when an extra
 * round trip for each of the others is no real delay.
 */
const atOncePerS = 10;
/** Limit of unanswered pings. Existing members answer within a round trip, which makes room for the next. */
const askedMax = 64;
/** Limit of waiting claims. Gossip or a full sync repeats a claim that is dropped here. */
const waitingMax = 1_024;

interface Asked {
  readonly claim: Claim;
  readonly seq: number;
  readonly untilAt: Instant;
}

/**
 * Claims about members that are not in the view yet. A few per second are admitted at once, so that a member that
 * this node cannot reach gets in as well. All others are pinged, and admitted when they answer:
 *
 *     x -> claim(c) -> a -> ping(c) -> c -> ack -> a        a admits c
 *                                      (nothing)            a drops the claim and spreads nothing
 */
export class Newcomers {
  readonly #context: SwimContext;
  readonly #writer: PacketWriter;
  #secondEndAt = instant(0);
  #atOnceLeft = 0;
  /** The oldest ping first. */
  readonly #asked = new Map<NodeId, Asked>();
  readonly #waiting = new Map<NodeId, Claim>();

  constructor(context: SwimContext, writer: PacketWriter) {
    this.#context = context;
    this.#writer = writer;
  }

  /** Whether one more member is admitted at once. The call counts as an admission. */
  mayEnter(now: Instant): boolean {
    if (this.#secondEndAt <= now) {
      this.#secondEndAt = plusMs(now, 1_000);
      this.#atOnceLeft = atOncePerS;
    }
    return this.#atOnceLeft-- > 0;
  }

  ask(claim: Claim, now: Instant): void {
    if (this.#asked.has(claim.id) && !this.#isLate(claim.id, now)) return;
    if (this.#waiting.size < waitingMax) this.#waiting.set(claim.id, claim);
    this.#askNext(now);
  }

  /** Returns the claim about the member if this ack answers its ping. */
  answered(seq: number, from: NodeId, now: Instant): Claim | undefined {
    const asked = this.#asked.get(from);
    if (asked?.seq !== seq) return undefined;
    this.#asked.delete(from);
    this.#askNext(now);
    return asked.claim;
  }

  clear(): void {
    this.#asked.clear();
    this.#waiting.clear();
  }

  #askNext(now: Instant): void {
    for (const id of this.#asked.keys()) {
      if (!this.#isLate(id, now)) break;
      this.#asked.delete(id);
    }
    const { health, options, random } = this.#context;
    for (const [id, claim] of this.#waiting) {
      if (this.#asked.size >= askedMax) return;
      const seq = random.uint32();
      this.#waiting.delete(id);
      this.#asked.set(id, { claim, seq, untilAt: plusMs(now, health.stretch(options.timeoutMs)) });
      this.#writer.send(claim.address, [encodeMessage({ kind: 'ping', seq, target: id, view: 0 })]);
    }
  }

  #isLate(id: NodeId, now: Instant): boolean {
    return (this.#asked.get(id)?.untilAt ?? now) <= now;
  }
}
