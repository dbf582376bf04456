import { sweepLasting } from '../../../tools/testing/service-judge.js';
import { lastingTrial } from './lasting-trial.js';

const help = `npm run sweep:lasting -w @engram/swim -- 1..300

One member half fails and stays so, also through restarts and deploys. Requests and broadcasts among the others must go on,
and must reach each member that is listed as reachable. The members have unequal limits and presets.`;

await sweepLasting(help, lastingTrial);
