import { ServerResponse } from 'node:http';
import type { RealTimeGuard } from '@engram/kernel/internal/run-world';
import { switchboard } from './switches.js';

/** Node.js takes the header `Date` from the real clock and caches it with a real timer, also for a response of `inject`. */
export function simulateDateHeader(guard: RealTimeGuard): void {
  guard.intercept(ServerResponse.prototype, '_storeHeader', {
    apply(real, response: ServerResponse & { _header: string }, args) {
      const caller = response.sendDate ? switchboard.caller?.() : undefined;
      if (!caller) return Reflect.apply(real, response, args) as unknown;
      response.sendDate = false;
      try {
        Reflect.apply(real, response, args);
      } finally {
        response.sendDate = true;
      }
      const line = `\r\nDate: ${new Date(caller.wallClockMs()).toUTCString()}\r\n`;
      if (!/\r\ndate:/i.test(response._header)) response._header = response._header.replace('\r\n', line);
      return undefined;
    },
  });
}
