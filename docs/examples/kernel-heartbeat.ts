/** A complete core: it sends a heartbeat every second until the peer has been silent for three. */
import { Driver, ManualClock, plusMs, unreachable, type Core, type Instant, type Wake } from '@engram/kernel';

type Event = { readonly kind: 'heartbeat-received' };
type Effect =
  | { readonly kind: 'send-heartbeat'; readonly beat: number }
  | { readonly kind: 'peer-silent'; readonly since: Instant };

class Heartbeat implements Core<Event, Effect> {
  #beat = 0;
  #beatDue: Instant | undefined;
  #lastHeard: Instant;

  constructor(start: Instant) {
    this.#beatDue = plusMs(start, 1_000);
    this.#lastHeard = start;
  }

  handle(event: Event | Wake, now: Instant): readonly Effect[] {
    switch (event.kind) {
      case 'wake':
        return this.#beatOrGiveUp(now);
      case 'heartbeat-received':
        return this.#hear(now);
      default:
        return unreachable(event);
    }
  }

  nextWake(): Instant | undefined {
    return this.#beatDue;
  }

  #beatOrGiveUp(now: Instant): readonly Effect[] {
    if (this.#beatDue === undefined || now < this.#beatDue) return [];
    if (now >= plusMs(this.#lastHeard, 3_000)) {
      this.#beatDue = undefined;
      return [{ kind: 'peer-silent', since: this.#lastHeard }];
    }
    this.#beatDue = plusMs(now, 1_000);
    this.#beat += 1;
    return [{ kind: 'send-heartbeat', beat: this.#beat }];
  }

  #hear(now: Instant): readonly Effect[] {
    this.#lastHeard = now;
    return [];
  }
}

const clock = new ManualClock();
const driver = new Driver(new Heartbeat(clock.now()), clock, (effect) => {
  console.log(`${clock.now() / 1_000_000} s`, JSON.stringify(effect));
});

clock.advance(1_500);
driver.dispatch({ kind: 'heartbeat-received' });
clock.advance(60_000);

/* It prints:
1 s {"kind":"send-heartbeat","beat":1}
2 s {"kind":"send-heartbeat","beat":2}
3 s {"kind":"send-heartbeat","beat":3}
4 s {"kind":"send-heartbeat","beat":4}
5 s {"kind":"peer-silent","since":1500000}
*/
