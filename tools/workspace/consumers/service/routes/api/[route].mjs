import { openCluster } from '@engram/cluster';
import { defineEventHandler } from 'h3';

const cluster = openCluster();
const store = cluster.store();

export default defineEventHandler(async ({ context }) =>
  context.params.route === 'login'
    ? store.set('user', 'ann')
    : { user: await store.get('user'), order: await cluster.lock('till', () => store.increment('orders')) },
);
