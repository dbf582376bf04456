import { AsyncResource, createHook, executionAsyncResource } from 'node:async_hooks';
import Module from 'node:module';
import { setSimulatedCaller } from '@engram/kernel/internal/node';
import type { RealTimeGuard } from '@engram/kernel/internal/run-world';
import type { SimWorld } from '@engram/kernel/sim';
import { adviceFor, realWorkOf } from '../guard.js';
import { simulateDateHeader } from './date-header.js';
import { Journal } from './journal.js';
import { Owner, type Life, type SharedByOwners } from './owner.js';
import { SeededMemory } from './seeded-random.js';
import { dateTraps, installSwitches, switchboard, type AnyFunction } from './switches.js';
import type { TimerIds } from './timers.js';

const ownerKey = Symbol('simulated process');
type Resource = { [ownerKey]?: Owner };

/** The default of `SimWorld`. */
const wallClockStartMs = 1_700_000_000_000;
const lingerMs = 10_000;
const realRandom = ['RANDOMBYTESREQUEST', 'RANDOMPRIMEREQUEST', 'KEYGENREQUEST', 'KEYPAIRGENREQUEST'];

let active: Ambient | undefined;
let lingering: NodeJS.Timeout | undefined;

const inheritedOwner = (): Owner | undefined => (executionAsyncResource() as Resource)[ownerKey];
const currentOwner = (): Owner | undefined => (active ? active.owner : inheritedOwner());

/** Passes the owner on to promises and callbacks. The guard needs a hook anyway, and `AsyncLocalStorage` would add a second. */
function init(_id: number, type: string, _trigger: number, resource: Resource): void {
  const owner = currentOwner();
  if (type === 'PROMISE' || type === 'TickObject' || resource instanceof AsyncResource) {
    if (!owner) return;
    (resource as Resource)[ownerKey] = owner;
    active?.sawWork(owner);
  } else active?.sawResource(type, owner);
}
const hook = createHook({ init });

function follow(isOn: boolean): void {
  if (isOn) hook.enable();
  else hook.disable();
  // Another copy of this module may have begun a run since.
  if (!isOn && switchboard.caller !== currentOwner) return;
  switchboard.caller = isOn ? currentOwner : undefined;
  setSimulatedCaller(isOn ? simulatedCaller : undefined);
}

function simulatedCaller() {
  const owner = currentOwner();
  return owner && { host: owner.life.host, refuse: (what: string, trap: AnyFunction) => owner.run.refuse(what, trap) };
}

/** Ends the time after a failed run in which its code is still recognised. */
export function stopLingering(): void {
  clearTimeout(lingering);
  lingering = undefined;
  if (!active) follow(false);
}

/** Knows, for one run, which simulated process the running code belongs to. */
export class Ambient implements SharedByOwners {
  readonly world: SimWorld;
  readonly journal: Journal;
  readonly memory = new SeededMemory();
  readonly timerIds: TimerIds = [];
  isOver = false;
  /** The latest process of each machine. */
  readonly #owners = new Map<string | undefined, Owner>();
  #guard!: RealTimeGuard;
  #wasWoken = false;

  constructor(world: SimWorld) {
    this.world = world;
    this.journal = new Journal(world);
  }

  /** Undefined for the simulator, the test runner, and all else that no process has started. */
  get owner(): Owner | undefined {
    const { phase, isSuspended } = this.#guard;
    if (isSuspended) return undefined;
    return inheritedOwner() ?? (phase === 'event' ? this.#owners.get(this.world.activeNode) : undefined);
  }

  add(life: Life): void {
    this.#owners.set(life.id, new Owner(life, this));
  }

  /** Returns a function that runs code as the test, whose clock no fault touches. */
  ofTest(): <Result>(run: () => Result) => Result {
    const { world } = this;
    const bornAt = world.now;
    const life: Life = {
      id: 'test',
      random: world.random('test'),
      clock: {
        now: () => (world.now - bornAt) as typeof bornAt,
        schedule(at, run) {
          let isCancelled = false;
          world.at((bornAt + at) / 1_000, () => isCancelled || run());
          return () => void (isCancelled = true);
        },
      },
      wallClockMs: () => wallClockStartMs + Math.floor(world.nowMs),
      isAlive: () => true,
    };
    const context = Object.assign(new AsyncResource('SimulatedTest'), { [ownerKey]: new Owner(life, this) });
    return (run) => context.runInAsyncScope(run);
  }

  static begin(ambient: Ambient, guard: RealTimeGuard): void {
    ambient.#guard = guard;
    active = ambient;
    installSwitches();
    if (!switchboard.switches.has(Date)) guard.intercept(globalThis, 'Date', dateTraps);
    const { timeOrigin } = performance;
    guard.replace(performance, 'timeOrigin', { get: () => ambient.owner?.timeOrigin ?? timeOrigin });
    simulateDateHeader(guard);
    // A package that is required late outlives the process that happens to load it.
    guard.intercept(Module.prototype, 'load', {
      apply(real, self, args: unknown[]) {
        const load = (): unknown => Reflect.apply(real, self, args);
        return String(args[0]).includes('node_modules') ? guard.suspend(load) : load();
      },
    });
    follow(true);
  }

  /**
   * @param mayWakeUp Whether a process may be waiting for something real, such as a file. It would go on after the run, and open
   *   real sockets and directories. So it keeps its simulated host for a while.
   */
  end(mayWakeUp: boolean): void {
    if (active !== this) return;
    active = undefined;
    this.isOver = true;
    this.memory.scrub();
    if (mayWakeUp || this.#wasWoken) {
      clearTimeout(lingering);
      lingering = setTimeout(stopLingering, lingerMs).unref();
    } else if (!lingering) follow(false);
  }

  outside<Result>(run: () => Result): Result {
    return this.#guard.suspend(run);
  }

  refuse(what: string, trap: AnyFunction): Error {
    return this.#guard.report(what, trap, adviceFor(what));
  }

  sawWork(owner: Owner): void {
    if (this.#guard.phase !== 'turn' || owner.run !== this) return;
    this.#wasWoken = true;
    this.journal.escaped('waited for something outside the simulation, such as import()', init);
  }

  /** An exception in a hook would end the process, so this only fails the run. */
  sawResource(type: string, owner: Owner | undefined): void {
    if (owner ? owner.run !== this : !this.#guard.isWatching) return;
    const work = realWorkOf(type);
    if (work) this.refuse(work, init);
    else if (realRandom.includes(type)) this.journal.escaped('drew real random bytes', init);
  }
}
