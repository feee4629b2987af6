apiVersion: v2
name: greeter
description: A test chart with a random password and an optional hook.
version: 1.0.0
