/** For Engram's own packages. It may change in any release. */
export { LogReplay } from './shipping/log-replay.js';
