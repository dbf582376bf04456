/** What `status()` of a shared map returns. */
export interface MapStatus {
  /** Whether the map has had the whole content of a peer. False after it has opened alone, until it is equal to one. */
  readonly loaded: boolean;
  /** That peer. */
  readonly loadedFrom: string | undefined;
  /** The listed peers, and the processes that list this one. A peer is `reachable` if the last message to it has arrived, or if it has sent the first one. None is while messages have waited for a save for 10 s. */
  readonly peers: readonly { readonly name: string; readonly reachable: boolean }[];
  /** After `close()`, whether a peer that stays open has confirmed all the content of this map, or it had none. */
  readonly handedOver: boolean;
}
