import type { Protocol } from '../../core/requests/messages.js';
import type { Member } from '../../core/index.js';
import { endpointOf } from '../transport/endpoint.js';
import type { BlockedEvent } from '../swim-events.js';

const consequences = {
  TCP: 'Requests and broadcasts need a detour, and a member that has none is left out of members.reachable.',
  UDP: 'Probes need a detour, and changes of the cluster spread slowly.',
} as const;

/** Tells the operator which port to open. A node cannot know at which end the packets are dropped. */
export function blockedEvent(self: string, { id, address }: Member, protocols: readonly Protocol[]): BlockedEvent {
  const port = endpointOf(address)?.port ?? 0;
  const names = protocols.join(' and ');
  const message = [
    `${self} cannot reach ${names} port ${port} of ${id} (${address}), although that member is running.`,
    ...protocols.map((protocol) => consequences[protocol]),
    `Allow ${names} on that port between all members, in the firewalls and port mappings of both machines.`,
    ...(protocols.length > 1 ? [`If that is not its address, check the option advertise of ${id}.`] : []),
  ].join(' ');
  return { member: id, protocols, port, message };
}
