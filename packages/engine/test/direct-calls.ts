import { setImmediate as nextTurn } from 'node:timers/promises';
import { RequestStreams } from '@engram/cluster/internal/node';
import { EngramError, ManualClock } from '@engram/kernel';
import { onTestFinished, vi } from 'vitest';

/** Stands in for the streams between the nodes `a` and `b`, and for their drivers. A method without a handler is refused. */
export function directCalls<Fields extends object>(fields: Fields) {
  const map = { roster: [{ id: 'a' }, { id: 'b' }], ...fields };
  const [clock, handlers, state] = [new ManualClock(), new Map(), { isAlive: true, isSilent: false }];
  const called: string[] = [];
  const senderTo = (to: string) => ({
    async call({ method, request }: { method: string; request: Buffer }) {
      called.push(to);
      await Promise.resolve();
      if (state.isSilent) return { kind: 'disconnected' };
      const handler = handlers.get(`${to} ${method}`);
      if (!handler) return { kind: 'refused', error: new EngramError('invalid_argument', 'No such method.') };
      const { outcome, ...rest } = await handler(method, request, { getPeer: () => (to === 'a' ? 'b' : 'a') });
      return { kind: outcome === 'answered' ? 'answered' : 'refused', ...rest };
    },
  });
  const streams = vi.spyOn(RequestStreams.prototype, 'to').mockImplementation(senderTo as never);
  onTestFinished(() => streams.mockRestore());
  const driverOf = (id: string, more = {}) =>
    ({
      card: { id },
      links: {},
      hasKnownDisk: true,
      map: () => map,
      mapChanged: () => new Promise(() => {}),
      leads: () => true,
      isAlive: (node: string) => node === id || state.isAlive,
      hasQuorum: () => state.isAlive,
      answerCall: (method: string, handler: unknown) => handlers.set(`${id} ${method}`, handler),
      ...more,
    }) as never;
  /** Lets time pass. Returns the nodes that were called since the last time. */
  const calledAfter = async (ms: number): Promise<string[]> => {
    clock.advance(ms);
    await nextTurn();
    return called.splice(0);
  };
  return { map, clock, state, driverOf, calledAfter };
}
