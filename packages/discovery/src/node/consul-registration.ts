import { setTimeout as sleep } from 'node:timers/promises';
import type { SelfRegistration } from '../source.js';
import { callHttp, parseJson, type HttpCall } from './bounded-http.js';
import type { ConsulAgent } from './consul-agent.js';
import { isRegistrationOf } from './consul-answer.js';
import { earlierServiceIds, ttlCheckId, type ConsulServiceDefinition } from './consul-service.js';

/** Number of renewals within the TTL of the check. */
const renewalsPerTtl = 3;

/**
 * A service in a Consul agent whose TTL check is renewed until the service is removed. The service is registered
 * again if the agent has lost it, or if the token has changed.
 */
export class ConsulRegistration {
  readonly #agent: ConsulAgent;
  readonly #definition: ConsulServiceDefinition;
  readonly #ttlMs: number;
  readonly #stopped = new AbortController();
  /** The token of the last registration. The agent keeps using it to copy the service and its checks to the catalogue. */
  #registeredToken: string | undefined;
  #renewing: Promise<void> | undefined;
  #lastError: string | undefined;

  constructor(agent: ConsulAgent, definition: ConsulServiceDefinition, ttlMs: number) {
    this.#agent = agent;
    this.#definition = definition;
    this.#ttlMs = ttlMs;
  }

  get id(): string {
    return this.#definition.ID;
  }

  /** Error of the last renewal; undefined if it succeeded. */
  get lastError(): string | undefined {
    return this.#lastError;
  }

  /** Resolves when the agent has the service. Its check is renewed from then on. */
  async start(signal: AbortSignal): Promise<void> {
    await this.#register(signal);
    this.#renewing = this.#renew();
  }

  /** Stops the renewals. The check then fails, and Consul removes the service. */
  async abandon(): Promise<void> {
    this.#stopped.abort();
    await this.#renewing;
  }

  async remove(signal: AbortSignal): Promise<void> {
    await this.abandon();
    await this.#deregister(this.id, signal);
  }

  /** Removes what a killed node of this name has left, if its release was 0.6.0 or older. Such an entry has no TTL. */
  async removeEarlierEntries(self: SelfRegistration, signal: AbortSignal): Promise<void> {
    for (const id of earlierServiceIds(this.#definition.Name, self)) {
      const call = await this.#agent.prepare(signal, 'GET', ['agent', 'service', id]);
      const { status, text } = await callHttp(call);
      if (status === 200 && isRegistrationOf(parseJson(call, text), self)) await this.#deregister(id, signal);
    }
  }

  async #renew(): Promise<void> {
    const { signal } = this.#stopped;
    while (!signal.aborted) {
      try {
        // A registration alone does not keep the process running.
        await sleep(this.#ttlMs / renewalsPerTtl, undefined, { signal, ref: false });
        await this.#renewOnce(signal);
        this.#lastError = undefined;
      } catch (error) {
        if (!signal.aborted) this.#lastError = (error as Error).message;
      }
    }
  }

  async #renewOnce(signal: AbortSignal): Promise<void> {
    const pass = await this.#agent.prepare(signal, 'PUT', ['agent', 'check', 'pass', ttlCheckId(this.id)]);
    if (tokenOf(pass) === this.#registeredToken) {
      // An unknown check has the status 404 or 500, depending on the version of Consul.
      const { status } = await callHttp(pass);
      if (status === 200) return;
    }
    await this.#register(signal);
    // A check that is registered again keeps its status, which may be critical.
    await this.#write(pass);
  }

  async #register(signal: AbortSignal): Promise<void> {
    const call = await this.#agent.prepare(signal, 'PUT', ['agent', 'service', 'register'], {
      query: { 'replace-existing-checks': 'true' },
      body: JSON.stringify(this.#definition),
    });
    await this.#write(call);
    this.#registeredToken = tokenOf(call);
  }

  async #write(call: HttpCall): Promise<void> {
    const answer = await callHttp(call);
    if (answer.status !== 200) throw this.#agent.refusal(call, answer, 'service:write');
  }

  async #deregister(id: string, signal: AbortSignal): Promise<void> {
    const call = await this.#agent.prepare(signal, 'PUT', ['agent', 'service', 'deregister', id]);
    const answer = await callHttp(call);
    // Older agents with ACLs report an unknown service with the status 500.
    const isUnknown = answer.status === 404 || answer.text.startsWith('Unknown service');
    if (answer.status !== 200 && !isUnknown) throw this.#agent.refusal(call, answer, 'service:write');
  }
}

function tokenOf(call: HttpCall): string | undefined {
  return call.headers?.['x-consul-token'];
}
