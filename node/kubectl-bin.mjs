#!/usr/bin/env node
// The kubectl-etcdlike command. It reuses the `etcdlike` launcher to load the plugin.

import "./bin.mjs?kubectl";
