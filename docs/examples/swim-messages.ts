/** Metadata, a broadcast, and a message to one member. */
import { createSwim, jsonMetadata } from '@engram/swim';

const common = { cluster: 'orders', listen: '127.0.0.1:0', metadataCodec: jsonMetadata() };
const web = await createSwim({ ...common, name: 'web-1', metadata: { role: 'web' } });
const worker = await createSwim({ ...common, name: 'worker-1', metadata: { role: 'worker' }, peers: [web.address] });

const textOf = new TextDecoder();
const heard = new Promise((resolve) => {
  worker.on('broadcast', ({ from, topic, bytes }) =>
    console.log(`${from} to all about ${topic}: ${textOf.decode(bytes)}`),
  );
  worker.on('message', ({ from, bytes }) => resolve(`${from} to worker-1: ${textOf.decode(bytes)}`));
});

await web.join();
await worker.join();
console.log('web-1 is', worker.members.get('web-1')?.metadata);

await web.broadcast('prices', 'they changed');
await new Promise((resolve) => worker.on('broadcast', resolve));
await web.send('worker-1', 'order 7 is yours');
console.log(await heard);

await Promise.all([web.close(), worker.close()]);

/* It prints:
web-1 is { role: 'web' }
web-1 to all about prices: they changed
web-1 to worker-1: order 7 is yours
*/
