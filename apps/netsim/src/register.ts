/**
 * Import this before every other module of a test. A dependency that copies `Date`, a timer or a random function while it loads
 * then gets one that `simulateService` can answer. Outside a simulated process, all of them stay real.
 *
 * @packageDocumentation
 */
import { installDateSwitch, installSwitches } from './services/ambient/switches.js';

installSwitches();
installDateSwitch();
