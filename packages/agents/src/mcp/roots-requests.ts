/**
 * From the revision 2026-07-28 of MCP on, a server asks for the client's folders by its response to a call, and the client repeats
 * the call with them. A client that cannot list them gives up the call without a word, so the server must not ask it for ever.
 */

/** The URLs of the folders. Undefined if the client has not named them. */
type Roots = readonly string[] | undefined;

interface OpenRequest {
  readonly response: Promise<Roots | 'unanswered'>;
  readonly respond: (roots: Roots) => void;
}

export class RootsRequests {
  readonly #patienceMs: number;
  #open: OpenRequest | undefined;
  /** How many requests may still go unanswered. Each costs the client a call. */
  #triesLeft = 1;

  constructor(patienceMs: number) {
    this.#patienceMs = patienceMs;
  }

  /**
   * What a call without folders does. While a request is open, calls wait for its response.
   *
   * @param onUnanswered Runs if this call asks, and the client does not repeat it in time.
   */
  async next(onUnanswered?: () => void): Promise<Roots | 'ask'> {
    while (this.#open !== undefined) {
      const response = await this.#open.response;
      if (response !== 'unanswered') return response;
    }
    if (this.#triesLeft === 0) return undefined;
    this.#triesLeft--;
    this.#ask(onUnanswered);
    return 'ask';
  }

  /** Takes a response, also a late one. A client that has folders may have missed one request because its user cancelled a call. */
  answered(roots: Roots): Roots {
    this.#triesLeft = 2;
    this.#open?.respond(roots);
    return roots;
  }

  #ask(onUnanswered: (() => void) | undefined): void {
    const { promise: response, resolve } = Promise.withResolvers<Roots | 'unanswered'>();
    const respond = (roots: Roots | 'unanswered'): void => {
      clearTimeout(timer);
      this.#open = undefined;
      resolve(roots);
    };
    const timer = setTimeout(() => {
      onUnanswered?.();
      respond('unanswered');
    }, this.#patienceMs);
    this.#open = { response, respond };
  }
}
