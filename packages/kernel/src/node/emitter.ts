import { checkNoOptions } from '../options.js';
import type { Listenable } from './listenable.js';

type Listener<Events, Name extends keyof Events> = (event: Events[Name]) => void;

/** Checks the name and the listener, and adds it. Returns a function that removes it, and may be called again. */
type Subscribe<Events> = <Name extends keyof Events>(name: Name, listener: Listener<Events, Name>) => () => void;

/** The base of every handle with events. It has `on`, and the two methods that `once` and `on` of `node:events` call beside it. */
export class Emitter<Events> implements Listenable {
  declare readonly addEventListener: never;
  declare readonly removeEventListener: never;
  declare readonly dispatchEvent: never;
  readonly #subscribe: Subscribe<Events>;
  /** By listener and event, what removes the latest registration. */
  readonly #removers = new WeakMap<object, Map<keyof Events, () => void>>();

  constructor(subscribe: Subscribe<Events>) {
    this.#subscribe = subscribe;
  }

  on<Name extends keyof Events>(name: Name, listener: Listener<Events, Name>, options?: unknown): () => void {
    checkNoOptions('on', options);
    return this.#add(name, listener, listener);
  }

  /** @internal */
  once<Name extends keyof Events>(name: Name, listener: Listener<Events, Name>): void {
    let isDue = true;
    const remove = this.#add(name, listener, (event) => {
      // A map may have queued a second event before the first arrives.
      if (!isDue) return;
      isDue = false;
      remove();
      listener(event);
    });
  }

  /** @internal */
  removeListener(name: keyof Events, listener: object): void {
    this.#removers.get(listener)?.get(name)?.();
  }

  #add<Name extends keyof Events>(name: Name, given: object, called: Listener<Events, Name>): () => void {
    // Node.js listens for `error` beside each event. No handle emits it.
    if (name === 'error') return () => undefined;
    const remove = this.#subscribe(name, called);
    const removers = this.#removers.get(given) ?? new Map<keyof Events, () => void>();
    this.#removers.set(given, removers.set(name, remove));
    return remove;
  }
}
