/**
 * @engram/netsim: runs several copies of your service under faults, in virtual time, and replays a failure from its seed.
 *
 * @packageDocumentation
 */
export { simulateService } from './services/simulate-service.js';
export type { PassedRun, ServiceProcess, ServiceTest, SimulateServiceOptions } from './services/service-test.js';
