import { on, once } from 'node:events';
import { expect } from 'vitest';

/** The law that `once` and `on` of Node.js listen to an event of a handle until their signal aborts. */
export async function expectNodeEventsListen(handle: EventTarget, name: string): Promise<void> {
  const controller = new AbortController();
  const waits = [once(handle, name, controller), on(handle, name, controller).next()];
  controller.abort();
  await Promise.all(waits.map((wait) => expect(wait).rejects.toMatchObject({ name: 'AbortError' })));
  await expect(once(handle, 'no-such-event')).rejects.toThrow('no-such-event');
}
