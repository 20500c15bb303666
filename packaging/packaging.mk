# The targets for releases. The Makefile includes this file.
.PHONY: dist lint-java lint-npm lint-python publish rename

GO ?= go

# The go command ignores a directory whose name begins with "_". Some npm packages hold Go files.
TOOLS          := bin/_tools
PYTHON_TOOLS   := $(TOOLS)/python/installed
NODE_TOOLS     := $(TOOLS)/node/installed
JAVA_TOOLS     := $(TOOLS)/java/installed
JAVA_SOURCES   := packaging/java test/dist/testdata/maven $(wildcard test/upstream/java)
PYTHON_SOURCES := packaging/python/tidemark_kafka test/dist/testdata/python test/dist/guest/testdata test/overload/testdata

dist: ## build the archives, the packages and the image into dist/; VERSION=1.2.3 sets the version, DISTFLAGS=-h lists options
	CGO_ENABLED=0 $(GO) -C tools/dist build -trimpath -buildvcs=false -o ../../bin/dist .
	bin/dist -go '$(GO)' -version '$(VERSION)' $(DISTFLAGS)

publish: dist $(PYTHON_TOOLS) ## build VERSION=1.2.3 and upload its wheels to PYPI=URL, its npm package to NPM=URL and its chart to CHARTS=oci://…
	PATH="$(CURDIR)/$(TOOLS)/python/bin:$$PATH" PYPI='$(PYPI)' NPM='$(NPM)' CHARTS='$(CHARTS)' IMAGE='$(IMAGE)' packaging/publish '$(VERSION)' dist

lint-python: $(PYTHON_TOOLS) ## run ruff and mypy on the Python package and its tests; needs Python 3.15
	$(TOOLS)/python/bin/ruff check --no-cache --config tools/lint/ruff.toml $(PYTHON_SOURCES)
	$(TOOLS)/python/bin/ruff format --no-cache --config tools/lint/ruff.toml --diff $(PYTHON_SOURCES)
	$(TOOLS)/python/bin/mypy --strict --cache-dir $(TOOLS)/mypy $(PYTHON_SOURCES)

lint-npm: $(NODE_TOOLS) ## run eslint and tsc on the npm package and its tests; needs Node 26
	NODE_PATH=$(TOOLS)/node/node_modules $(TOOLS)/node/node_modules/.bin/eslint --max-warnings 0 \
	  --config tools/lint/eslint.config.js packaging/npm test/dist/testdata/npm tools/lint
	$(TOOLS)/node/node_modules/.bin/tsc --project tools/lint

lint-java: $(JAVA_TOOLS) ## run Checkstyle and javac's checks; needs a JDK 25 and Maven
	java -cp '$(TOOLS)/java/*' com.puppycrawl.tools.checkstyle.Main -c tools/lint/checkstyle.xml $(JAVA_SOURCES)
	javac --release 25 -proc:none -Xlint:all,-path -Xdoclint:all,-missing -Werror -cp '$(TOOLS)/java/*' \
	  -d $(TOOLS)/java/classes packaging/java/tidemark/junit/*.java

$(JAVA_TOOLS): tools/lint/pom.xml
	rm -rf $(@D) && mkdir -p $(@D) && cp $< $(@D)
	cd $(@D) && mvn -q -B dependency:copy-dependencies -DoutputDirectory=.
	touch $@

$(PYTHON_TOOLS): tools/lint/requirements.txt test/dist/testdata/python/requirements.txt
	python3 -m venv --clear $(@D)
	$(@D)/bin/python -m pip install --quiet --no-deps $(addprefix -r ,$^)
	touch $@

$(NODE_TOOLS): tools/lint/package.json tools/lint/package-lock.json
	mkdir -p $(@D) && cp $^ $(@D)
	npm ci --ignore-scripts --no-audit --no-fund --prefix $(@D)
	touch $@

rename: ## change the Go module path: MODULE=example.org/team/tidemark
	$(GO) run tools/rename/main.go '$(MODULE)'
