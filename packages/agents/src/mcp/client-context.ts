/**
 * Who calls a tool, and in which project. Up to the revision 2025-11-25 of MCP, a client says so once for its connection, and the
 * server asks it for its folders. From 2026-07-28 on, each request stands alone, and the server asks by its response.
 */
import {
  CLIENT_CAPABILITIES_META_KEY,
  CLIENT_INFO_META_KEY,
  inputRequired,
  inputResponse,
  type InputRequiredResult,
  type McpServer,
  type ServerContext,
} from '@modelcontextprotocol/server';
import type { Project } from '../origins.js';
import { RootsRequests } from './roots-requests.js';

/** Finds the project that the agent works in. `roots` asks the client for the URLs of its folders. */
export type FindProject = (roots: () => Promise<readonly string[]>) => Promise<Project | undefined>;

export interface ClientContext {
  /** The name that the program gives itself. */
  readonly name: string | undefined;
  readonly project: Project | undefined;
  /** True if the client has folders and has not named them, so that `project` may be wrong. */
  readonly lacksRoots: boolean;
}

type Place = Omit<ClientContext, 'name'>;

/** A call goes ahead without the folders after this time. Later calls use a response that comes late. */
const rootsMs = 2_000;
const rootsKey = 'roots';

export class ClientContexts {
  readonly #server: McpServer['server'];
  readonly #findProject: FindProject | undefined;
  /** The last project that was looked up, and the folders that led to it. Reading a checkout for each call would be slow. */
  #last: { readonly roots: string; readonly project: Promise<Project | undefined> } | undefined;
  /** Undefined until it is known whether the environment names the project, so that the folders do not matter. */
  #needsRoots: Promise<boolean> | undefined;
  #namedProject: Project | undefined;
  /** The folders of a connection. The promise gives up after `rootsMs`. */
  #connectionRoots: Promise<readonly string[] | undefined> | undefined;
  readonly #rootsRequests = new RootsRequests(rootsMs);

  constructor(server: McpServer['server'], findProject: FindProject | undefined) {
    this.#server = server;
    this.#findProject = findProject;
    server.setNotificationHandler('notifications/roots/list_changed', () => {
      this.#connectionRoots = undefined;
    });
  }

  /**
   * Returns the response that asks for the client's folders if the request has to be repeated with them.
   *
   * @param onGivenUp Runs if the client does not repeat it in time.
   */
  async of({ mcpReq }: ServerContext, onGivenUp?: () => void): Promise<ClientContext | InputRequiredResult> {
    const envelope = mcpReq.envelope as Envelope | undefined;
    const name = (envelope?.[CLIENT_INFO_META_KEY] ?? this.#server.getClientVersion())?.name;
    this.#needsRoots ??= this.#findWithoutRoots();
    if (!(await this.#needsRoots)) return { name, project: this.#namedProject, lacksRoots: false };

    const capabilities = envelope?.[CLIENT_CAPABILITIES_META_KEY];
    if (capabilities === undefined) return { name, ...(await this.#placeOfConnection()) };
    if (capabilities.roots === undefined) return { name, ...(await this.#placeAt([])) };
    const response = inputResponse(mcpReq.inputResponses, rootsKey);
    const isRepeated = mcpReq.inputResponses !== undefined;
    const given = response.kind === 'roots' ? urlsOf(response.roots) : undefined;
    const roots = isRepeated ? this.#rootsRequests.answered(given) : await this.#rootsRequests.next(onGivenUp);
    if (roots === 'ask') return inputRequired({ inputRequests: { [rootsKey]: inputRequired.listRoots() } });
    return { name, ...(await this.#placeAt(roots)) };
  }

  /** Resolves to true as soon as the search asks for folders. That search is then abandoned. */
  #findWithoutRoots(): Promise<boolean> {
    const findProject = this.#findProject;
    if (findProject === undefined) return Promise.resolve(false);
    return new Promise((resolve, reject) => {
      const askForRoots = (): Promise<never> => {
        resolve(true);
        return new Promise(() => {});
      };
      findProject(askForRoots).then((project) => {
        this.#namedProject = project;
        resolve(false);
      }, reject);
    });
  }

  async #placeOfConnection(): Promise<Place> {
    if (this.#server.getClientCapabilities()?.roots === undefined) return this.#placeAt([]);
    this.#connectionRoots ??= this.#listRoots();
    return this.#placeAt(await this.#connectionRoots);
  }

  /** Resolves to undefined if the client refuses or is late. */
  #listRoots(): Promise<readonly string[] | undefined> {
    const waiting = new Promise<readonly string[] | undefined>((resolve) => {
      const timer = setTimeout(() => resolve(undefined), rootsMs);
      const onListed = ({ roots }: { readonly roots: readonly unknown[] }): void => {
        const urls = urlsOf(roots);
        if (this.#connectionRoots === waiting) this.#connectionRoots = Promise.resolve(urls);
        resolve(urls);
      };
      void this.#server
        .listRoots()
        .then(onListed, () => resolve(undefined))
        .finally(() => clearTimeout(timer));
    });
    return waiting;
  }

  async #placeAt(roots: readonly string[] | undefined): Promise<Place> {
    const key = JSON.stringify(roots ?? []);
    if (this.#last?.roots !== key) this.#last = { roots: key, project: this.#findProject!(async () => roots ?? []) };
    const project = await this.#last.project;
    return { project, lacksRoots: roots === undefined };
  }
}

interface Envelope {
  readonly [CLIENT_INFO_META_KEY]?: { readonly name: string };
  readonly [CLIENT_CAPABILITIES_META_KEY]?: { readonly roots?: object };
}

/** The SDK does not validate the responses that a repeated request carries. */
function urlsOf(roots: readonly unknown[]): string[] {
  return roots.map((root) => (Object(root) as { uri?: unknown }).uri).filter((uri) => typeof uri === 'string');
}
