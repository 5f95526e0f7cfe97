// Hooks that load data, keep it fresh, and run the user's actions.

import { createContext } from "preact";
import { useContext, useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { About, CallName, RequestOf, ResultOf } from "../calls.ts";
import { type CallOptions, call } from "./api.ts";

const followRetryMs = 3_000;

export const AboutContext = createContext<About | undefined>(undefined);
export const useAbout = (): About => useContext(AboutContext) as About;

export interface LoadState<T> {
  /** The last result, which is kept while the next result is loading. */
  readonly data: T | undefined;
  readonly error: string | undefined;
  /** The progress message of a load in progress; undefined when idle and during a background refresh. */
  readonly progress: string | undefined;
  readonly reload: () => void;
}

/**
 * Loads when `id` changes, and refreshes in the background when `tick` changes. A refresh waits `backoffFactor` times
 * as long as the last request took, so that an open page puts little strain on a large store.
 */
export function useLoad<T>(
  id: string,
  load: (options: Required<CallOptions<unknown>>) => Promise<T>,
  tick = 0,
  backoffFactor = 10,
): LoadState<T> {
  const [state, setState] = useState<Omit<LoadState<T>, "reload">>({
    data: undefined,
    error: undefined,
    progress: "",
  });
  const [reloads, setReloads] = useState(0);
  const latest = useRef({ load, tick, wake() {} });
  latest.current = { ...latest.current, load, tick };
  useEffect(() => {
    const aborter = new AbortController();
    const stop = aborter.signal;
    const update = (change: Partial<LoadState<T>>) =>
      stop.aborted || setState((old) => ({ ...old, ...change }));
    void (async () => {
      update({ error: undefined, progress: "" });
      for (let isFirst = true; !stop.aborted; isFirst = false) {
        const [{ load, tick }, began] = [latest.current, performance.now()];
        const onProgress = (progress: string, data: unknown) =>
          isFirst && update({ progress, ...(data === undefined ? {} : { data: data as T }) });
        await load({ stop, onProgress }).then(
          (data) => update({ data, error: undefined, progress: undefined }),
          ({ message }: Error) =>
            update({ error: message, progress: undefined, ...(isFirst ? { data: undefined } : {}) }),
        );
        await new Promise((resolve) =>
          setTimeout(resolve, Math.min(60_000, backoffFactor * (performance.now() - began))),
        );
        if (!stop.aborted && latest.current.tick === tick)
          await new Promise<void>((resolve) => Object.assign(latest.current, { wake: resolve }));
      }
    })();
    return () => aborter.abort();
  }, [id, reloads]);
  useEffect(() => latest.current.wake(), [tick]);
  return { ...state, reload: () => setReloads((count) => count + 1) };
}

export function useCall<Name extends CallName>(
  name: Name,
  request: RequestOf<Name>,
  tick = 0,
): LoadState<ResultOf<Name>> {
  return useLoad(JSON.stringify([name, request]), (options) => call(name, request, options), tick);
}

/** Repeats a cheap request every 2 seconds, without backing off when a failed member makes it slow. */
export function usePoll<Name extends "overview" | "top">(name: Name): LoadState<ResultOf<Name>> {
  return useLoad(name, (options) => call(name, {}, options), useInterval(2_000), 0);
}

/** Returns the known timestamps of revisions. They load separately, because the request needs a quorum. */
export function useTimes(revisions: readonly number[]): ResultOf<"times"> {
  return (
    useCall("times", { revisions: useAbout().kind === "etcdlike" ? revisions.slice(0, 100) : [] }).data ?? {}
  );
}

function useIsVisible(): boolean {
  const [isVisible, setIsVisible] = useState(!document.hidden);
  useLayoutEffect(() => {
    const onChange = () => setIsVisible(!document.hidden);
    document.addEventListener("visibilitychange", onChange);
    return () => document.removeEventListener("visibilitychange", onChange);
  }, []);
  return isVisible;
}

/** Returns a counter that increments at an interval while the page is visible. For a snapshot, it never increments. */
export function useInterval(everyMs: number): number {
  const [tick, setTick] = useState(0);
  const isOn = [useIsVisible(), useAbout().kind !== "snapshot"].every(Boolean);
  useEffect(() => {
    const timer = isOn ? setInterval(() => setTick((count) => count + 1), everyMs) : undefined;
    return () => clearInterval(timer);
  }, [isOn, everyMs]);
  return tick;
}

/** Returns the revision of the last change of a key or prefix. A hidden tab disconnects: browsers limit connections. */
export function useFollow(key: string, isPrefix: boolean, isWanted = true): number {
  const [revision, setRevision] = useState(0);
  const isOn = [useIsVisible(), useAbout().kind !== "snapshot", isWanted].every(Boolean);
  useEffect(() => {
    const aborter = new AbortController();
    void (async () => {
      while (isOn && !aborter.signal.aborted) {
        const onProgress = (_: string, now = 0) => setRevision(now);
        // After a failure, trigger a refresh, whose requests then report the error.
        await call("follow", { key, isPrefix }, { stop: aborter.signal, onProgress }).catch(
          () => aborter.signal.aborted || setRevision(-performance.now()),
        );
        await new Promise((resolve) => setTimeout(resolve, followRetryMs));
      }
    })();
    return () => aborter.abort();
  }, [key, isPrefix, isOn]);
  return revision;
}

export interface Action {
  readonly isBusy: boolean;
  readonly error: string | undefined;
  /** Starts `work`, unless an earlier action is still in progress. */
  readonly run: (work: () => Promise<unknown>) => void;
}

export function useAction(): Action {
  const [state, setState] = useState<Omit<Action, "run">>({ isBusy: false, error: undefined });
  const run: Action["run"] = (work) => {
    if (state.isBusy) return;
    setState({ isBusy: true, error: undefined });
    work().then(
      () => setState({ isBusy: false, error: undefined }),
      ({ message }: Error) => setState({ isBusy: false, error: message }),
    );
  };
  return { ...state, run };
}
