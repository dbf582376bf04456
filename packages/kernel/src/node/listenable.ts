/**
 * An object with `on`, which `once` and `on` of `node:events` accept: `const [event] = await once(swim, 'joined', { signal })`.
 *
 * The types of Node.js ask for an `EventEmitter`, whose `on` returns the emitter, or for an `EventTarget`. The members here make
 * the object pass for the second. Node.js never calls them, and their type keeps a program from doing so.
 */
export interface Listenable {
  /** @hidden */
  readonly addEventListener: never;
  /** @hidden */
  readonly removeEventListener: never;
  /** @hidden */
  readonly dispatchEvent: never;
}
