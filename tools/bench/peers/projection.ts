/** The load of the specification: 100 000 operations per second on five machines, of which 70 % are reads. */
const RECALLS_PER_SECOND = 70_000;
const WRITES_PER_SECOND = 30_000;
const MACHINES = 5;

/** The cores that this load keeps busy in each machine, if it is spread evenly and an operation costs what it costs here. */
export function coresPerMachine(writeMicros: number, recallMicros: number): number {
  return (WRITES_PER_SECOND * writeMicros + RECALLS_PER_SECOND * recallMicros) / 1e6 / MACHINES;
}
