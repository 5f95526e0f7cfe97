// The command `etcdlike demo`: a temporary local cluster with sample load, and a console with controls for its members.
// It uses `startCluster`, as a user's test does. Tested in a browser, in test/e2e/console/demo.test.ts.

import { Arguments } from "../../common/cli/flags.ts";
import { launchCluster } from "../../local/cluster.ts";
import { type Command, printed } from "../command.ts";
import { connectionFlags, connectionOf } from "../connection.ts";
import { ClusterSource } from "../console/cluster/cluster-source.ts";
import { listenerOf, listenFlag, serve } from "../console/console-command.ts";
import type { DemoHandlers } from "../console/handlers.ts";
import { TokenSession } from "../console/sessions.ts";
import { Recorder } from "./recorder.ts";
import { runSampleLoad } from "./sample-load.ts";

export const demo: Command = {
  synopsis: "[flags]",
  summary: "Runs a temporary cluster and a web console in which you can kill or pause its members.",
  details: "Prints the console's URL, and runs until you press Ctrl-C. All data is then deleted.",
  wordCount: [0, 0],
  flags: { members: { value: "N", default: "3", help: "number of members, up to 9" }, ...listenFlag },
  async run(context) {
    const { given, environment, write } = context;
    const size = given.integer("members", 1, 9) ?? 3;
    const listener = { ...listenerOf(given, "the demo cannot listen on it"), allowsWrites: true };
    const recorder = new Recorder();
    write(2, `Starting a cluster of ${size} on 127.0.0.1...\n`);
    await using cluster = await launchCluster({
      size,
      flags: ["--auto-compaction-mode=revision", "--auto-compaction-retention=10000"],
      onLog: (line, name) => recorder.onLog(name, line),
    });
    recorder.members = cluster.members;
    // The listener stays: npm passes Ctrl-C on, so it arrives twice, and the second must not interrupt the cleanup.
    const interrupted = new Promise((resolve) => process.on("SIGINT", resolve));
    const connection = connectionOf(new Arguments([], connectionFlags, cluster.env));
    using stack = new DisposableStack();
    stack.defer(runSampleLoad(recorder));
    const command = environment["npm_command"] === undefined ? "etcdlike" : "npx etcdlike";
    const greeting = `
Open the URL in a browser to kill or pause the leader. To connect from another terminal:
  export ETCDCTL_ENDPOINTS=${cluster.endpoints.join()}
  ${command} status
  ${command} watch /demo/ --prefix
Press Ctrl-C to stop the members and delete their data.
`;
    const sessions = new TokenSession(new ClusterSource(connection));
    const options = { ...listener, demo: handlersOf(recorder) };
    await Promise.race([serve(sessions, options, context, greeting), interrupted]);
    return printed();
  },
};

function handlersOf(recorder: Recorder): DemoHandlers {
  const { members } = recorder;
  return {
    // The page needs this response before it shows the controls, so it must not depend on a running member.
    about: {
      fields: {},
      run: async (_, { allowsWrites, hasLogin }) => ({
        kind: "etcdlike",
        place: members.map(({ endpoint }) => endpoint).join(", "),
        user: "",
        allowsWrites,
        hasLogin,
        isDemo: true,
      }),
    },
    demo: { fields: {}, run: async () => recorder.state() },
    control: {
      fields: {
        name: { enum: members.map(({ name }) => name) },
        action: { enum: ["kill", "pause", "resume", "restart"] },
      },
      async run({ name, action }) {
        const member = members.find((one) => one.name === name);
        const done = member?.[action]();
        recorder.observe();
        await done;
        return null;
      },
    },
  };
}
