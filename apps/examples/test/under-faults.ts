// What each service must do under faults. Run one as `simulateService(() => cacheTest(startCache))`.
import assert from 'node:assert/strict';
import type { ServiceTest } from '@engram/netsim';
import type { startCache } from '../src/cache.js';
import type { startCart } from '../src/cart.js';
import type { startJob } from '../src/job.js';

type TestOf<Start extends (...args: never[]) => unknown> = ServiceTest<Awaited<ReturnType<Start>>>;

/** After the faults, all processes agree on the owner of each key, so each reads what another has written. */
export function cacheTest(start: typeof startCache): TestOf<typeof startCache> {
  const keys = Array.from({ length: 30 }, (_, at) => `key${at}`);
  let writes = 0;
  return {
    start,
    workload: (cache, { host }) => cache.ask(keys[Math.floor(host.random() * keys.length)]!, `${++writes}`),
    async invariant(caches) {
      for (const key of keys) {
        const written = await caches[0]!.ask(key, `${++writes}`);
        for (const cache of caches) assert.deepEqual(await cache.ask(key), written, `${key} is stale`);
      }
    },
  };
}

/** No report is written twice or left out, and the job runs again after the faults. */
export function jobTest(start: typeof startJob): TestOf<typeof startJob> {
  let [highestToken, last] = [0, 0];
  let lastAfterFaults: number | undefined;
  return {
    start(process) {
      const arrive = async (token: number) => {
        await process.host.sleep(500 * process.host.random());
        highestToken = Math.max(highestToken, token);
      };
      return start(process, {
        lastReport: (token) => arrive(token).then(() => last),
        async save(token, report) {
          await arrive(token);
          if (token === highestToken) assert.equal(report, ++last, `report ${report} is written twice`);
        },
      });
    },
    invariant: () => assert.ok(last > (lastAfterFaults ??= last), 'the job stands still'),
  };
}

/** All see the same cart, with at least the tea that the surviving processes have added. Only milk is ever removed. */
export function cartTest(start: typeof startCart): TestOf<typeof startCart> {
  const addedTea: unknown[] = [];
  return {
    start,
    workload(cart, { host }) {
      if (host.random() < 0.5) return cart.change({ action: host.random() < 0.5 ? 'add' : 'remove', item: 'milk' });
      cart.change({ action: 'add', item: 'tea' });
      addedTea.push(cart);
    },
    invariant(carts) {
      const { cart } = carts[0]!.view();
      for (const each of carts) assert.deepEqual(each.view(), { online: ['n1', 'n2', 'n3'], cart });
      const tea = Number(cart['tea'] ?? 0);
      assert.ok(tea >= addedTea.filter((by) => carts.some((each) => each === by)).length, 'tea is lost');
      assert.ok(tea <= addedTea.length, 'tea is counted twice');
    },
  };
}
