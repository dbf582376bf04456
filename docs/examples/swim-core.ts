/** The protocol core of two members, without sockets, for one minute of virtual time. */
import { Driver, ManualClock, parseClusterId, parseNodeId, Random } from '@engram/kernel';
import { parseAddress, SwimCore, swimPresets } from '@engram/swim/core';

const clock = new ManualClock();
const cluster = parseClusterId('orders');
const drivers = new Map(); // stands for the network
for (const { name, other } of [
  { name: 'api-1', other: 'api-2' },
  { name: 'api-2', other: 'api-1' },
]) {
  const address = parseAddress(`${name}:7946`);
  const core = new SwimCore(
    { cluster, id: parseNodeId(name), address, generation: 1 },
    Random.fromSeed(name),
    swimPresets.lan,
  );
  drivers.set(
    name,
    new Driver(core, clock, (effect) => {
      if (effect.kind === 'open-stream' || effect.kind === 'send-stream') {
        drivers
          .get(other)
          .dispatch({ kind: 'stream-received', stream: -effect.stream, from: address, bytes: effect.bytes });
      } else if (effect.kind === 'send-datagram') {
        drivers.get(other).dispatch({ kind: 'datagram-received', from: address, bytes: effect.bytes });
      } else if (effect.kind === 'member-joined') {
        console.log(name, 'sees', effect.member.id);
      }
    }),
  );
}

drivers.get('api-2').dispatch({ kind: 'seeds-resolved', addresses: [parseAddress('api-1:7946')] });
for (const driver of drivers.values()) driver.dispatch({ kind: 'join', request: 1 });
clock.advance(60_000);

/* It prints:
api-1 sees api-2
api-2 sees api-1
*/
