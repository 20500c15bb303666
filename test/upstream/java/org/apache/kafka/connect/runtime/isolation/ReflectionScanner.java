package org.apache.kafka.connect.runtime.isolation;

/** Makes Connect find its plugins by their manifests. Scanning all test jars would take most of each test's time. */
public final class ReflectionScanner extends ServiceLoaderScanner {}
