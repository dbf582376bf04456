import { sweepLasting } from '../../../tools/testing/service-judge.js';
import { lastingMapsTrial } from './lasting-maps-trial.js';

const help = `npm run sweep:lasting-maps -w @engram/netsim -- 1..300

One machine with a shared map half fails and stays so, also through restarts and deploys. Writes must spread among the others,
and reach each peer that is called reachable. A map that is called loaded must have the content.
A write that is called replicated must be at a peer. Gateways lack that map.
In the end, the few holders of each tenant's map must repair a write that one of them has missed.`;

// The maps warn of each silent peer and blocked port.
process.removeAllListeners('warning');
await sweepLasting(help, lastingMapsTrial);
