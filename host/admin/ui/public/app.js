/* Written by `npm run build`. licenses.txt has the licenses of the libraries. */
var _e,Gi,Ef,Cn,Qr,Pl,qi,El,Yi,es,Zr,Ki,Zo=Symbol.for("pv"),Ll={},Dl=[],Mf=/^m(i|n|o|s|text|space)$/,Ji=Array.isArray,ts=Dl.slice,Wn=Object.assign;function jn(e){e&&e.parentNode&&e.remove()}function Qi(e,t,n){var o,l,r,s={},a=arguments.length;for(r in t)r=="key"?o=t[r]:r=="ref"&&typeof e!="function"?l=t[r]:s[r]=t[r];return a>2&&(s.children=a>3?ts.call(arguments,2):n),Qo(e,s,o,l,null)}function Qo(e,t,n,o,l){var r={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:Zo,__v:l||++Gi,__i:-1,__u:0};return!l&&_e.vnode&&_e.vnode(r),r}function Nl(e){return e.children}function Ml(e,t){this.props=e,this.context=t,this.__g=0}function Gn(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&Gn(e.__,e.__i+1)}function Xr(e){(8&e.__g||(e.__g|=8,Cn.push(e),Pl++))&&Qr==_e.debounceRendering||((Qr=_e.debounceRendering)||queueMicrotask)(Zi)}function Zi(){try{for(var e,t,n,o,l,r,s,a=1;Cn.length;)if(_e.__k&&_e.__k(),Cn.length>a&&Cn.sort(qi),e=Cn.shift(),a=Cn.length,e&&8&e.__g&&(l=e.__P)&&(o=(t=e.__v).__e,r=[],s=[],(n=Wn({constructor:Zo},t)).__v=t.__v+1,_e.vnode&&_e.vnode(n),ns(l,n,t,e.__n,l.namespaceURI,32&t.__u?[o]:null,r,o||Gn(t),32&t.__u,s),n.__v=t.__v,n.__.__k[n.__i]=n,na(r,n,s),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.some(function(u){return u&&(n.__e=u.__e)})}finally{(Pl=Cn.length)&&(Qr||queueMicrotask)(Zi)}}function Xi(e,t,n,o,l,r,s,a,u,d,h){var $,_,g,b,C,k,A,y=o.__k||Dl;for(Ji(t)||(t=[t]),u=Af(n,t,y,u,k=t.length),$=0;$<k;$++)(g=n.__k[$])!=null&&(_=~g.__i&&y[g.__i]||Ll,g.__i=$,A=ns(e,g,_,l,r,s,a,u,d,h),b=g.__e,(_.ref!=g.ref||8&_.__u)&&(_.ref&&os(_.ref,null,g,_),g.ref&&h.push(g.ref,g.__c||b,g)),C=C||b,!(4&g.__u)||g.__v&&u&&u==_.__e&&typeof g.type=="function"?typeof g.type=="function"&&A!==void 0?u=A:b&&(u=b.nextSibling):u=ea(g,u,e,!_.__v),_.__&&(_.__=_.__e=null),g.__u&=-21);return n.__e=C,u}function Af(e,t,n,o,l){var r,s,a,u,d,h,$,_,g,b=n.length,C=b,k=0,A=0,y=e.__k=Array(l);for(r=0;r<l;r++)(s=t[r])!=null&&typeof s!="boolean"&&typeof s!="function"?(typeof s!="object"||s.constructor===String?s=y[r]=Qo(null,s):Ji(s)?s=y[r]=Qo(Nl,{children:s}):s.constructor===Zo&&s.__b?s=y[r]=Qo(s.type,s.props,s.key,s.ref,s.__v):y[r]=s,u=r+k,s.__=e,s.__b=e.__b+1,a=null,~(d=s.__i=Pf(s,n,u,C))&&(C--,(a=n[d])&&(a.__u|=2)),a&&a.__v?(s.__u|=16,d==u-1?k--:d==u+1?k++:d!=u&&(d>u?k--:k++,A=1)):(~d||(l>b?k--:l<b&&k++),typeof s.type!="function"&&(s.__u|=4))):y[r]=null;if(A){for(h=[],$=[],r=0;r<l;r++)if((s=y[r])&&16&s.__u){for(k=0,_=h.length;k<_;)h[g=k+_>>1]<s.__i?k=g+1:_=g;h[k]=s.__i,$[r]=k+1}for(k=h.length;r--;)$[r]&&($[r]==k?k--:y[r].__u|=4)}if(C)for(r=0;r<b;r++)!(a=n[r])||2&a.__u||(a.__e==o&&(o=Gn(a)),ls(a,a));return o}function ea(e,t,n,o){var l,r,s,a,u;if(typeof e.type=="function"){if(e.props.__P)return t;if(l=e.__k)for(r=0;r<l.length;r++)(s=l[r])&&(s.__=e,t=ea(s,t,n,!1));return t}for(t&&!t.parentNode&&(t=Gn(e))&&!t.parentNode&&(t=null),a=e.__e,u=t;u&&u.nodeType==8;)u=u.nextSibling;for(a!=u&&(!o&&n.moveBefore&&a.parentNode?n.moveBefore(a,t):n.insertBefore(a,t||null)),t=a;(t=t&&t.nextSibling)&&t.nodeType==8&&!t.data.startsWith("$s"););return t}function Pf(e,t,n,o){var l,r=e.key,s=e.type,a=t[n],u=a&&!(2&a.__u);if(a===null&&r==null||u&&r==a.key&&s==a.type)return n;if(o>(u?1:0)){for(l=n-1;l>=0;l--)if((a=t[l])&&!(2&a.__u)&&r==a.key&&s==a.type)return l;for(l=n+1;l<t.length;l++)if((a=t[l])&&!(2&a.__u)&&r==a.key&&s==a.type)return l}return-1}function Wi(e,t,n){n==null&&(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function Cl(e,t,n,o,l){var r,s;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.cssText=o=""),o)for(t in o)n&&t in n||Wi(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||Wi(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(s=Zr[t]||(Zr[t]=Lf(t)),(e.__a||(e.__a={}))[t]=es,r=t!=(t=t.replace(Yi,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),n?e.addEventListener(t,s,r):e.removeEventListener(t,s,r));else{if(l=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!="width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function Lf(e){return function(t){var n=this.__e;if(n){if(n=n[e],t[El]==null)t[El]=es++;else if(t[El]<this.__a[e])return;return n(_e.event?_e.event(t):t)}}}function ns(e,t,n,o,l,r,s,a,u,d){var h,$,_,g,b,C,k,A,y,P,x,Q,I,ee,G,ne,W,M,q=t.type;if(t.constructor!==Zo)return null;128&n.__u&&(u=32&n.__u,h=n.__c.__z)&&(t.__u|=u,$=r=[],h.nodeType==8?a=Al(h,r):r.push(h),a=r[0]||a),(h=_e.__b)&&h(t);e:if(typeof q=="function"){_=s.length;try{if(A=t.props,y=(h=q.prototype)&&h.render,P=(h=q.contextType)&&o[h.__c],x=h?P?P.props.value:h.__:o,(g=n.__c)?(t.__c=g,2&g.__g&&(g.__g|=1)):(y?t.__c=g=new q(A,x):(t.__c=g=new Ml(A,x),g.constructor=q,g.render=Nf),P&&P.sub(g),g.state||(g.state={}),g.__n=o,g.__g|=8,g.__h=[],g.__k=[]),y&&(g.__s||(g.__s=g.state),q.getDerivedStateFromProps&&(g.__s==g.state&&(g.__s=Wn({},g.__s)),Wn(g.__s,q.getDerivedStateFromProps(A,g.__s)))),b=g.props,C=g.state,g.__v=t,n.__c){if(A!==b&&y&&!q.getDerivedStateFromProps&&g.componentWillReceiveProps&&g.componentWillReceiveProps(A,x),t.__v==n.__v&&!(8&g.__g)||!(4&g.__g)&&g.shouldComponentUpdate&&g.shouldComponentUpdate(A,g.__s,x)===!1){t.__v!=n.__v&&(g.props=A,g.state=g.__s,g.__g&=-9),t.__e=n.__e,t.__k=n.__k,t.__k.some(function(N){N&&(N.__=t)}),Dl.push.apply(g.__h,g.__k),g.__k=[],g.__h.length&&s.push(g),a=Gn(n);break e}g.componentWillUpdate&&g.componentWillUpdate(A,g.__s,x),y&&g.componentDidUpdate&&g.__h.push(function(){g.componentDidUpdate(b,C,k)})}else y&&!q.getDerivedStateFromProps&&g.componentWillMount&&g.componentWillMount(),y&&g.componentDidMount&&g.__h.push(g.componentDidMount);g.context=x,g.props=A,g.__P=e,g.__g&=-5,Q=_e.__r,I=y?1:25;do g.__g&=-9,Q&&Q(t),h=g.render(g.props,g.state=g.__s,g.context);while(8&g.__g&&--I);y&&(Dl.push.apply(g.__h,g.__k),g.__k=[]),g.state=g.__s,g.getChildContext&&(o=Wn({},o,g.getChildContext())),y&&n.__c&&g.getSnapshotBeforeUpdate&&(k=g.getSnapshotBeforeUpdate(b,C)),ee=h&&h.type===Nl&&h.key==null?h.props.children:h,A.__P&&(h=a,l=(e=A.__P).namespaceURI,u=r=null,n.props&&n.props.__P!=e&&(n.__k.some(function(N){N&&ls(N,N)}),n.__k=null),a=n.__k&&Gn(n,0)),a=Xi(e,ee,t,n,o,l,r,s,a,u,d),A.__P&&(t.__e=null,a=h),t.__u&=-161,$&&$.some(jn),g.__h.length&&s.push(g),1&g.__g&&(g.__g&=-4)}catch(N){if(s.length=_,t.__v=null,u||r)if(N&&N.then){if(t.__u|=128|u,r){for(~(W=r.indexOf(a||void 0))||(W=r.length);(M=r[W-1])&&M.nodeType==8;)W--;for(;W<r.length;W++)if(M=r[W])if(r[W]=null,G){if(M==ne)break}else{if(M.nodeType!=8)break;M.data.startsWith("$s")&&(ne=Al(G=M))}}if(!G){for(;a&&a.nodeType==8&&a.nextSibling;)a=a.nextSibling;G=a}(h=Al(G=t.__c.__z||(t.__c.__z=G)))?(t.__e=G,a=h):t.__e=a,a=a&&a.nextSibling}else r&&r.some(jn);else t.__e=n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(K){K&&(K.__=t)}),N&&N.then||ta(t),(h=n.__c)&&h.__v!=t&&((t.__c=h).__v=t),_e.__e(N,t,n)}}else a=t.__e=Df(n.__e,t,n,o,l,r,s,u,d,e);return(h=_e.diffed)&&h(t),a}function Al(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function ta(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(ta))}function na(e,t,n){for(var o=0;o<n.length;)os(n[o++],n[o++],n[o++]);_e.__c&&_e.__c(t,e),e.some(function(l){try{e=l.__h,l.__h=[],e.some(function(r){r.call(l)})}catch(r){_e.__e(r,l.__v)}})}function Df(e,t,n,o,l,r,s,a,u,d){var h,$,_,g,b,C,k,A,y=n.props||Ll,P=t.props,x=t.type;if(x=="svg"?l="http://www.w3.org/2000/svg":x=="math"?l="http://www.w3.org/1998/Math/MathML":l||(l="http://www.w3.org/1999/xhtml"),r){for(h=0;h<r.length;h++)if((b=r[h])&&(x?b.localName==x:b.nodeType==3)){e=b,r[h]=null;break}}if(!e){if(A=d.ownerDocument||document,!x)return A.createTextNode(P);e=A.createElementNS(l,x,P.is?P:d),a&&(_e.__m&&_e.__m(t,r),a=!1),r=null}if(x){if(d=x=="template"&&e.content||e,r=x=="textarea"&&P.defaultValue!=null?null:r&&ts.call(d.childNodes),!a&&r)for(y={},h=0;h<e.attributes.length;h++)y[(b=e.attributes[h]).name]=b.value;for(h in y)b=y[h],h=="dangerouslySetInnerHTML"?_=b:h=="children"||h in P||h=="value"&&"defaultValue"in P||h=="checked"&&"defaultChecked"in P||Cl(e,h,null,b,l);for(h in P)b=P[h],h=="children"?g=b:h=="dangerouslySetInnerHTML"?$=b:h=="value"?C=b:h=="checked"?k=b:a&&typeof b!="function"||y[h]===b||Cl(e,h,b,y[h],l);$?(a||_&&($.__html==_.__html||$.__html==e.innerHTML)||(e.innerHTML=$.__html),t.__k=[]):(_&&(e.textContent=""),(x=="foreignObject"||l=="http://www.w3.org/1998/Math/MathML"&&Mf.test(x))&&(l="http://www.w3.org/1999/xhtml"),Xi(d,g,t,n,o,l,r,s,r?r[0]:n.__k&&Gn(n,0),a,u),r&&r.some(jn)),a&&x!="textarea"||(h="value",x=="progress"&&C==null?e.removeAttribute(h):C==null||C===e[h]&&(x!="progress"||C)||Cl(e,h,C,y[h],l),h="checked",k!=null&&k!=e[h]&&Cl(e,h,k,y[h],l))}else y===P||a&&e.data==P||(e.data=P);return e}function os(e,t,n,o){try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(l){_e.__e(l,n)}}function ls(e,t,n){var o,l,r,s;if(_e.unmount&&_e.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||os(o,null,t,e),o=e.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(a){_e.__e(a,t)}o.__P=o.__n=null}if(o=e.__k)for(s=0;s<o.length;s++)o[s]&&ls(o[s],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.__c)&&(o=o.__z)&&(l=Al(o,r=[]))&&(o==e.__e&&r.some(jn),jn(l),jn(o)),jn(e.__e)),e.__e=e.__c=e.__=null}function Nf(e,t,n){return this.constructor(e,n)}function oa(e,t){var n,o,l,r;_e.__&&_e.__(e,t),t.nodeType==9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=Qo(Nl,{children:[e]}),l=[],r=[],ns(t,t.__k,o||Ll,Ll,t.namespaceURI,o?null:t.firstChild?ts.call(t.childNodes):null,l,o?o.__e:t.firstChild,n,r),na(l,t.__k,r),t.__k.props.children=null}function la(e){function t(n){var o,l;return this.getChildContext||(o=new Set,(l={})[t.__c]=this,this.getChildContext=function(){return l},this.shouldComponentUpdate=function(r){this.props.value!=r.value&&o.forEach(function(s){s.__g|=4,Xr(s)})},this.sub=function(r){o.add(r);var s=r.componentWillUnmount;r.componentWillUnmount=function(){o.delete(r),s&&s.call(r)}}),n.children}return t.__c="__cC"+Ki++,t.__=e,t.Provider=(t.Consumer=function(n,o){return n.children(o)}).contextType=t,t}_e={__e:function(e,t,n,o){for(var l,r,s;t=t.__;)if((l=t.__c)&&(t=l.__v)&&!(1&l.__g)){l.__g|=4;try{if((s=(r=l.constructor)&&r.getDerivedStateFromError)&&l.setState(r.getDerivedStateFromError(e)),l.componentDidCatch&&(l.componentDidCatch(e,o||{}),s=1),s&&8&l.__g)return void(l.__g|=2)}catch(a){e=a}}throw Pl=0,e}},Gi=0,Ef=function(e){return e!=null&&e.constructor===Zo},Ml.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=Wn({},this.state)),typeof e=="function"&&(e=e(Wn({},n),this.props)),e&&(Wn(n,e),this.__v&&(t&&this.__k.push(t),Xr(this)))},Ml.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),Xr(this))},Ml.prototype.render=Nl,Cn=[],Pl=0,qi=function(e,t){return e.__v.__b-t.__v.__b},El=Symbol(),Yi=/(PointerCapture)$|Capture$/i,es=0,Zr={},Ki=0;var da,nt,ra,rs=Object.is,Ol=0,pa=[],Rl=[],Ze=_e,sa=Ze.__r,ia=Ze.diffed,aa=Ze.__c,ca=Ze.unmount;function Mo(e){var t=da++;Ze.__h&&Ze.__h(nt,t,Ol||e),Ol=0;var n=nt.__H||(nt.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function j(e){return Ol=1,Of($a,e)}function Of(e,t,n){var o,l=Mo(2);return l.t=e,l.__c||(l.__=[n?n(t):$a(void 0,t),function(r){var s=(l.__N||l.__)[0],a=l.t(s,r);rs(s,a)||(l.__N=[a,l.__[1]],l.__c.setState({}))}],l.__c=nt,nt.__f||(nt.__f=!0,nt.shouldComponentUpdate=(o=nt.shouldComponentUpdate,function(r,s,a){var u=this.__H;if(!u)return!0;var d=!1,h=this.props!=r;if(u.__.some(function(_){_.__N&&(d=!0,rs(_.__[0],_.__N[0])||(h=!0))}),o){var $=o.call(this,r,s,a);return d?$||h:$}return!d||h}))),l.__}function Xe(e,t){var n=Mo(3);!Ze.__s&&is(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,nt.__H.__h.push(n))}function ot(e,t){var n=Mo(4);!Ze.__s&&is(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,nt.__h.push(n))}function ht(e){return Ol=5,qn(function(){return{current:e}},[])}function qn(e,t){var n=Mo(7);return is(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function Il(e){var t=nt.context[e.__c],n=Mo(9);return n.c=e,t?(n.__==null&&(n.__=!0,t.sub(nt)),t.props.value):e.__}function ma(e){var t=Mo(10),n=j();return t.__=e,nt.componentDidCatch||(nt.componentDidCatch=function(o,l){t.__&&t.__(o,l),n[1](o)}),[n[0],function(){return n[1]()}]}function ha(e){for(var t,n=[],o=function(){try{Xo(t)}catch(l){e?Ze.__e(l,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw l},n.push(t))}};t=Rl.shift();)o();Rl=n}function Rf(){var e;do for(ha(1);e=pa.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(Xo),t.__h.some(ss),t.__h=[]}catch(n){t.__h=[],Ze.__e(n,e.__v)}}while(Rl.length)}Ze.__k=ha,Ze.__r=function(e){sa&&sa(e);var t=e.__c,n=t.__H;n&&(nt==t?t.__h=[]:(n.__h.some(Xo),n.__h.some(ss)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=void 0})),nt=t,da=0},Ze.diffed=function(e){ia&&ia(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&fa(pa.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),nt=null},Ze.__c=function(e,t){t.some(function(n){try{n.__h.some(Xo),n.__h=n.__h.filter(function(o){return!o.__||ss(o)})}catch(o){n.__h=[function(){throw o}]}}),aa&&aa(e,t)},Ze.unmount=function(e){ca&&ca(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(l){try{if(l.__P&&l.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.__;n=n&&n.__c}l.__P=n,fa(Rl.push(l))}else Xo(l)}catch(r){t=r}}),o.__H=void 0,t&&Ze.__e(t,o.__v))};var ua=typeof requestAnimationFrame=="function";function If(e){var t=function(){clearTimeout(n),ua&&cancelAnimationFrame(o),setTimeout(e)},n=setTimeout(t,35),o=ua&&requestAnimationFrame(t)}function fa(e){e!=1&&ra==Ze.requestAnimationFrame||((ra=Ze.requestAnimationFrame)||If)(Rf)}function Xo(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function ss(e){e.__c=e.__()}function is(e,t){return!e||e.length!=t.length||t.some(function(n,o){return!rs(n,e[o])})}function $a(e,t){return typeof t=="function"?t(e):t}var as=`pumphouse-token:${location.pathname}`,ga=["read","deploy","operate"],Hl={token:fs(e=>e.getItem(as))},cs=()=>{},el=la();function tl(){return Hl.token}function Fl(e){fs(t=>t.setItem(as,e)),cs(Hl={token:e})}function Yn(e){fs(t=>t.removeItem(as)),cs(Hl={reason:e})}function _a(){let[e,t]=j(Hl);return ot(()=>{cs=t},[]),e}function us(e){let t=Il(el);if(e&&ga.indexOf(t.role)<ga.indexOf(e))return`needs the role ${e}; your token has the role ${t.role}`}function fs(e){try{return e(sessionStorage)}catch{return null}}var Hf=1e4,Ff="The host no longer accepts your token. It was revoked or replaced.",Bl=class extends Error{constructor(t,n){super(n),this.status=t}get isTemporary(){return this.status===0||this.status===429||this.status>=500}};function ct(e,...t){return String.raw(e,...t.map(encodeURIComponent))}function Re(e,t){let n=new URLSearchParams(Object.entries(t).filter(([,o])=>o));return n.toString()?`${e}?${n}`:e}function En(e){let[t,n]=e.split("/");return ct`v1/handlers/${t}/${n}`}function Bt(e,t){return Ut("GET",e,{signal:t})}async function Ut(e,t,n={}){let{token:o=tl()}=n,{status:l,text:r}=await Bf(e,t,{...n,token:o});if(l===401&&o&&o===tl()&&Yn(Ff),l===204)return null;let s=Uf(r);if(l<300&&s)return s;throw new Bl(l,s?.detail??`unexpected answer with status ${l}`)}async function Bf(e,t,{token:n,body:o,signal:l,timeoutMs:r=Hf}){let s=AbortSignal.timeout(r),a={From:"web-ui"};n&&(a.Authorization=`Bearer ${n}`),o&&(a["Content-Type"]="application/json");try{let u=await fetch(t,{method:e,headers:a,body:o&&JSON.stringify(o),cache:"no-store",signal:l?AbortSignal.any([l,s]):s});return{status:u.status,text:await u.text()}}catch{let u=s.aborted?"didn't answer in time":"can't be reached";throw new Bl(0,`the host ${u}`)}}function Uf(e){try{return JSON.parse(e)}catch{return null}}function Kn(){(document.querySelector("dialog[open] h2")??document.querySelector("h1"))?.focus({preventScroll:!0})}function va(){let e=null;addEventListener("focusin",n=>e=n.target),addEventListener("pointerdown",()=>e=null),new MutationObserver(()=>{!e||document.activeElement!==document.body||(e.isConnected?e.focus({preventScroll:!0}):Kn())}).observe(document.body,{childList:!0,subtree:!0})}var Vf=new Intl.NumberFormat("en-US",{maximumFractionDigits:1}),zf=new Intl.NumberFormat("en-US",{notation:"compact"}),wa={hour:"2-digit",minute:"2-digit",hourCycle:"h23"},jf={...wa,second:"2-digit"},Wf=new Intl.DateTimeFormat("en-US",wa),Gf=new Intl.DateTimeFormat("en-US",{...jf,month:"short",day:"numeric"}),ds=["B","KiB","MiB","GiB"],F=e=>Vf.format(e),ba=e=>zf.format(e),Ul=e=>Wf.format(e),ya=e=>Gf.format(e),cn=e=>e.reduce((t,n)=>t+n,0),Jn=e=>e.slice(0,12),yt=e=>e.charAt(0).toUpperCase()+e.slice(1);function Pe(e,t,n=`${t}s`){return`${F(e)} ${e===1?t:n}`}function $t(e){return Pe(e,"dead letter")}function Vl(e){return e>0&&e<.1?"<0.1/s":`${F(e<10?e:Math.round(e))}/s`}function Qn(e){return e<120?`${Math.max(0,Math.floor(e))} s`:e<7200?`${Math.floor(e/60)} min`:`${F(Math.floor(e/3600))} h`}function ps(e){return e>=1?`${F(e)} s`:`${(1e3*e).toFixed(e<.01?2:0)} ms`}function Mn(e){let t=Math.max(0,ds.findLastIndex((n,o)=>e>=1024**o));return`${F(e/1024**t)} ${ds[t]}`}function Sa(e){let[,t,n]=e.match(/^([\d.]+) ?(B|[KMG]iB)$/)??[];return t*1024**ds.indexOf(n)}function xa(e,t){if(e.length<=t)return e;let n=Math.floor(t/2),o=nl(e,e.length-n);return`${e.slice(0,nl(e,n))}\u2026${e.slice(o)}`}function nl(e,t){return e.codePointAt(t-1)>65535?t-1:t}var Ta=function(e,t,n,o){var l;t[0]=0;for(var r=1;r<t.length;r++){var s=t[r++],a=t[r]?(t[0]|=s?1:2,n[t[r++]]):t[++r];s===3?o[0]=a:s===4?o[1]=Object.assign(o[1]||{},a):s===5?(o[1]=o[1]||{})[t[++r]]=a:s===6?o[1][t[++r]]+=a+"":s?(l=e.apply(a,Ta(e,a,n,["",null])),o.push(l),a[0]?t[0]|=2:(t[r-2]=0,t[r]=l)):o.push(a)}return o},ka=new Map;function Ca(e){var t=ka.get(this);return t||(t=new Map,ka.set(this,t)),(t=Ta(this,t.get(e)||(t.set(e,t=(function(n){for(var o,l,r=1,s="",a="",u=[0],d=function(_){r===1&&(_||(s=s.replace(/^\s*\n\s*|\s*\n\s*$/g,"")))?u.push(0,_,s):r===3&&(_||s)?(u.push(3,_,s),r=2):r===2&&s==="..."&&_?u.push(4,_,0):r===2&&s&&!_?u.push(5,0,!0,s):r>=5&&((s||!_&&r===5)&&(u.push(r,0,s,l),r=6),_&&(u.push(r,_,0,l),r=6)),s=""},h=0;h<n.length;h++){h&&(r===1&&d(),d(h));for(var $=0;$<n[h].length;$++)o=n[h][$],r===1?o==="<"?(d(),u=[u],r=3):s+=o:r===4?s==="--"&&o===">"?(r=1,s=""):s=o+s[0]:a?o===a?a="":s+=o:o==='"'||o==="'"?a=o:o===">"?(d(),r=1):r&&(o==="="?(r=5,l=s,s=""):o==="/"&&(r<5||n[h][$+1]===">")?(d(),r===3&&(u=u[0]),r=u,(u=u[0]).push(2,0,r),r=0):o===" "||o==="	"||o===`
`||o==="\r"?(d(),r=2):s+=o),r===3&&s==="!--"&&(r=4,u=u[0])}return d(),u})(e)),t),arguments,[])).length>1?t:t[0]}var c=Ca.bind(Qi);function An(e){return e.endsWith("/*")}function Vt(e){return e.split("/")[0]}function Zn({handler:e,handlers:t}){return An(e)?t.map(n=>n.handler):[e]}function Ao(e){return Vt(e)==="*"}function zl({name:e}){return e.includes("@")}function Qt({subscriptions:e}){return e.some(t=>Ao(t.handler))}function jl(e){return Qt(e)?e.subscriptions.filter(t=>!zl(t)):e.subscriptions}function Ea(e,t){if(!Qt(t))return e;let n=new Set(t.handlers.map(l=>Vt(l.name)));for(let l of t.subscriptions)zl(l)?n.delete(Vt(l.handler)):n.add(Vt(l.handler));let o=({tenant:l,handler:r})=>!(l||r)||n.has(l??Vt(r));return e.toSorted((l,r)=>o(r)-o(l))}var Ma=2e3,At=5e3,Gl=300,qf=6e3,Yf=3,Wl=new Set;function gn(){Wl.forEach(e=>e.restart())}document.addEventListener("visibilitychange",()=>{document.hidden||Wl.forEach(e=>e.wake())});function me(e,{intervalMs:t=Ma,load:n,keepsData:o}={}){let[l,r]=j({}),s=ht();return s.current=n??(a=>Bt(e,a)),Xe(()=>{if(!e)return;let a=new ms((u,d)=>s.current(u,d),t,u=>r(d=>({...d.address===e||o?d:{},...u,address:e})));return Wl.add(a),a.restart(),()=>{Wl.delete(a),a.stop()}},[e,t]),l.address===e||o?l:{}}function Aa({data:e,error:t,staleAt:n}){return!!e&&!t&&Date.now()<n}function ql(){let[,e]=j();Xe(()=>{let t=()=>document.hidden||e(Date.now()),n=setInterval(t,1e3);return document.addEventListener("visibilitychange",t),()=>{clearInterval(n),document.removeEventListener("visibilitychange",t)}},[])}var ms=class{#t;#n;#o;#e=!1;constructor(t,n,o){Object.assign(this,{load:t,intervalMs:n,onChange:o})}stop(){clearTimeout(this.#t),this.#n?.abort()}wake(){this.#e&&this.restart()}async restart(){this.stop();let{signal:t}=this.#n=new AbortController,n=Date.now();this.#e=!1;try{let o=await this.load(t,this.#o);t.aborted||this.#r(o,Date.now()-n)}catch(o){t.aborted||this.#s(o)}}#r(t,n){let o=Math.max(this.intervalMs,n*Yf),l=Date.now();this.#o=t,this.onChange({data:t,error:null,updatedAt:l,staleAt:l+o+qf}),this.intervalMs&&this.#l(o)}#s(t){this.onChange({error:t}),(this.intervalMs||t.isTemporary)&&this.#l(Ma)}#l(t){this.#t=setTimeout(()=>{this.#e=document.hidden,this.#e||this.restart()},t)}};var Z={overview:"#/",groups:(e={})=>Re("#/dead-letters",e),list:e=>Re("#/dead-letters/list",e),deadLetter:(e,t)=>Re(ct`#/dead-letters/${e}`,t),handlers:"#/handlers",handler:e=>`#/handlers/${e.split("/").map(encodeURIComponent).join("/")}`,tenants:e=>Re("#/tenants",{search:e}),tenant:e=>ct`#/tenants/${e}`};function Pa(){let[e,t]=j(location.hash);ot(()=>{let r=()=>t(location.hash);return addEventListener("hashchange",r),()=>removeEventListener("hashchange",r)},[]);let[,n,o]=e.match(/^#?\/?([^?]*)\??(.*)$/s),l=n.split("/").filter(Boolean).map(La);return{path:n,segments:l,query:new URLSearchParams(o)}}function hs(){if(!location.hash.startsWith("#code="))return null;let e=La(location.hash.slice(6));return history.replaceState(null,"",Z.overview),e}function La(e){try{return decodeURIComponent(e)}catch{return e}}var Yl=/((?:(?![ \n\t])[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800])+)/u,Kf=/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g;function Da(e){return Array.from(e,t=>`\\u{${t.codePointAt(0).toString(16)}}`).join("")}function ol(e){return new TextEncoder().encode(e)}function Na(e){if(e.body_base64==null)return ol(e.body??"");let t=atob(e.body_base64);return new Uint8Array(t.length).map((n,o)=>t.charCodeAt(o))}function Oa(e){return btoa(Array.from(e,t=>String.fromCharCode(t)).join(""))}function $s(e){return e.toString(16).padStart(2,"0")}function Ra(e,t,n){let o=r=>r>=32&&r<127?String.fromCharCode(r):".",l=[];for(let r=t;r<Math.min(n,e.length);r+=16){let s=Array.from(e.subarray(r,r+16)),a=s.map($s).join(" ").padEnd(48);l.push(`${r.toString(16).padStart(8,"0")}  ${a} ${s.map(o).join("")}`)}return l.join(`
`)}function ll(e){try{return JSON.parse(e),!0}catch{return!1}}function Ia(e){let t=0,n=o=>`
${"  ".repeat(Math.min(t+=o,16))}`;return e.replace(Kf,o=>o==="{"||o==="["?o+n(1):o==="}"||o==="]"?n(-1)+o:o===","?o+n(0):o===":"?": ":o.trim())}function Kl(e,t){let n=URL.createObjectURL(new Blob(t,{type:"application/octet-stream"}));Object.assign(document.createElement("a"),{href:n,download:e}).click(),setTimeout(()=>URL.revokeObjectURL(n),6e4)}var Jf={ok:"M6 10.3l2.8 2.7L14 7.5",error:"M10 5.5v5.2M10 14.2v.1",warning:"M10 5.5v5.2M10 14.2v.1",info:"M10 9.3v5.2M10 5.8v.1",unknown:"M6 10h.1M10 10h.1M14 10h.1"};function L({value:e,max:t=4e3}){let n=xa(e,t).split(Yl),o=l=>c`<span class="escape">${Da(l)}</span>`;return c`<bdi dir="ltr">${n.map((l,r)=>r%2?o(l):l)}</bdi>`}function _n({level:e}){return c`<svg class="icon ${e}" viewBox="0 0 20 20" aria-hidden="true">
    <circle cx="10" cy="10" r="10" />
    <path d=${Jf[e]} />
  </svg>`}function St({level:e="unknown",children:t}){return c`<span class="badge ${e}">${t}</span>`}function gt({value:e}){return e==null?c`<span class="muted" title="Unknown">–</span>`:c`<span class=${e===0?"muted":""}>${F(e)}</span>`}function lt({value:e}){let t=Date.parse(e),n=Number.isNaN(t)?e:ya(t);return c`<time datetime=${e} title=${e}>${n}</time>`}function rt({digest:e}){return c`<code title=${e}><${L} value=${Jn(e)} /></code>`}function un({name:e}){return An(e)?c`<span class="muted">no handler (<${L} value=${Vt(e)} max=${140} />)</span>`:Ao(e)?c`<span class="muted"><${L} value=${e} max=${140} /> (shared)</span>`:c`<a href=${Z.handler(e)}><${L} value=${e} max=${140} /></a>`}function X({kind:e="",needs:t,isDisabled:n,onClick:o,label:l,hint:r,type:s="button",children:a}){let u=us(t),d=!!(u||n);return c`<button
    type=${s}
    class="button ${e}"
    aria-label=${l}
    aria-disabled=${d?"true":void 0}
    title=${u?`This ${u}.`:r}
    onClick=${h=>d?h.preventDefault():o?.()}
  >${a}</button>`}function fn({needs:e,action:t}){let n=us(e);return n&&c`<p class="note">${t} ${n}.</p>`}function st({text:e}){let[t,n]=j(!1),o=()=>navigator.clipboard.writeText(e).then(()=>n(!0),()=>{});return Xe(()=>n(!1),[e]),c`<div class="command">
    <code>${e}</code>
    ${navigator.clipboard&&c`<${X} kind="quiet small" onClick=${o}>${t?"Copied":"Copy"}<//>`}
  </div>`}function ye({level:e="info",action:t,children:n}){return c`<div class="notice ${e}" role=${e==="error"?"alert":void 0}>
    <${_n} level=${e} />
    <div class="grow">${n}</div>
    ${t}
  </div>`}function Ve({error:e,title:t}){if(!e)return null;let n=t?`${t}: ${e.message}`:yt(e.message);return c`<${ye} level="error"><${L} value=${n} /><//>`}function Le({title:e,children:t}){return c`<div class="empty">
    <strong>${e}</strong>${t&&c`<p>${t}</p>`}
  </div>`}function Ie({result:{data:e,error:t},what:n,children:o}){let l=e&&t?.status===0?null:t;return c`
    <${Ve} error=${l} title="Can't ${e?"update":"load"} ${n}" />
    ${e?o(e):!t&&c`<p class="empty loading">Loading ${n}…</p>`}
  `}function it({title:e,heading:t=e,parents:n=[],subtitle:o,children:l}){return rl(e),c`<div class="page-header">
    <div class="grow">
      ${n.length>0&&c`<nav class="breadcrumbs" aria-label="Breadcrumbs">
          ${n.map(([r,s])=>c`<a href=${s}>${r}</a>`)}
        </nav>`}
      <h1 tabindex="-1">${t}</h1>
      ${o&&c`<p class="subtitle">${o}</p>`}
    </div>
    <div class="actions">${l}</div>
  </div>`}function rl(e){Xe(()=>{document.title=`${e} \xB7 Pumphouse`},[e])}function he({title:e,tools:t,children:n}){return c`<section class="card" aria-label=${e}>
    <div class="card-header">
      <h2>${e}</h2>
      <div class="actions">${t}</div>
    </div>
    ${n}
  </section>`}function Xn({rows:e,kind:t="facts"}){let n=r=>typeof r=="string"?c`<${L} value=${r} />`:r,o=([r,s])=>c`<div><dt>${n(r)}</dt><dd>${n(s)}</dd></div>`,l=e.filter(([,r])=>r!=null&&r!==!1);return c`<dl class=${t}>
    ${l.map(o)}
  </dl>`}function dn({label:e,value:t,onInput:n}){return c`<input
    type="search"
    aria-label=${e}
    placeholder=${e}
    value=${t}
    onInput=${o=>n(o.target.value)}
  />`}var Qf=["group","handler","subscription","reason","text","since","missing"],sl=new Map([["1h",{label:"Last hour",hours:1}],["24h",{label:"Last 24 hours",hours:24}],["7d",{label:"Last 7 days",hours:168}]]);function Ha(e){let t=Object.fromEntries(Qf.filter(n=>e.get(n)).map(n=>[n,e.get(n)]));return sl.has(t.since)||delete t.since,t.missing==="true"?t.missing=!0:delete t.missing,t}function Jl(e){if(!e.since)return e;let t=new Date(Date.now()-sl.get(e.since).hours*36e5);return{...e,since:t.toISOString()}}function zt(e,t={},n=[]){let o=Object.entries(t).flatMap(([a,u])=>[u].flat().map(d=>[a,d])).filter(([,a])=>a).map(Zf),l=n.map(_s),s=n.some(a=>a.startsWith("-"))?[...o,"--",...l]:[...l,...o];return["pumphouse",e,...s].join(" ")}function Fa(e){return["pumphouse",...e.map(_s)].join(" ")}function Ql(e,{ids:t,...n},o={}){let l=!t&&gs(n);return zt(`dead-letters ${e}`,{...n,all:l,...o},t)}function gs(e){return Object.keys(e).every(t=>t==="missing")}function Zf([e,t]){if(t===!0)return`--${e}`;let n=String(t);return`--${e}${n.startsWith("-")?"=":" "}${_s(n)}`}function _s(e){return/^[\w./:-]+$/.test(e)?e:Yl.test(e)||/[\n\t]/.test(e)?`$'${Array.from(ol(e),t=>`\\x${$s(t)}`).join("")}'`:`'${e.replace(/['\\]/g,"'\\$&'")}'`}var il=1e5,Xf=500,ed=2e3,td=1e3,nd=["failed","unknown","duplicate","not-found","not-removed"],Ba=4,od=512*1024*1024,vs=new Set;function Po(){return{selected:0,finished:0,read:0,...{planned:[],failures:[],errors:[],totals:new Map}}}function ws(e){return Ut("DELETE",ct`v1/jobs/${e}`)}async function er(e,t,n){let o=await Ut("POST",`v1/dead-letters/${e}?wait_ms=0`,{body:t});return bs(o,n)}async function bs(e,t){let n={...Po(),jobId:e.id},o=!1;for(;e.results&&rd(n,e),!e.done;){t.onProgress({...n}),t.cancel.aborted&&!o&&(await Zl(()=>ws(e.id),n,t),o=!0),t.leave.throwIfAborted();let l=Re(ct`v1/jobs/${e.id}`,{wait_ms:Xf,after:e.next});e=await Zl(()=>Bt(l),n,t)}return t.leave.aborted||vs.add(e.id),n}async function Ua(e,t){let n=Po(),o=new Map,l="";for(;l!=null&&n.planned.length<=il;){t.leave.throwIfAborted();let r=Re("v1/dead-letters",{...e,limit:td,after:l}),s=await Zl(()=>Bt(r),n,t);Object.entries(s.withheld).forEach(([a,u])=>o.set(a,u));for(let{id:a}of s.entries.filter(u=>!o.has(u.id)))Xl(n,{id:a,result:"planned",detail:"to save it in a file"});t.onProgress({...n}),l=s.next}return o.forEach((r,s)=>Xl(n,{id:s,result:"failed",detail:r})),n}async function ys(e,t){let n={...Po(),selected:e.length},o=[],l=0;for(let r=0;r<e.length&&l<od;r+=Ba){let s=e.slice(r,r+Ba),a=await Promise.all(s.map(u=>ld(u,n,t)));if(t.cancel.aborted)return{...Po(),isCancelled:!0};for(let{line:u,...d}of a)Xl(n,d),u&&o.push(u),l+=u?.length??0;t.onProgress({...n})}return n.finished<e.length&&(n.errors=[`the file is full at ${Mn(l)}; use the command to save all`]),o.length>0&&Kl("dead-letters.json",o),n}async function ld(e,t,n){try{let o=()=>Bt(ct`v1/dead-letters/${e}`),{message:l}=await Zl(o,t,{...n,leave:n.cancel});return{id:e,result:"saved",line:`${JSON.stringify(l)}
`}}catch(o){return{id:e,result:o.status===404?"not-found":"failed",detail:o.message}}}async function Zl(e,t,n){for(;;)try{return await e()}catch(o){if(!o.isTemporary||n.leave.aborted)throw o;n.onProgress({...t,interruption:o.message}),await new Promise(l=>setTimeout(l,ed))}}function rd(e,t){t.results.forEach(s=>Xl(e,s));let{selected:n,finished:o,read:l,errors:r}=t;Object.assign(e,{selected:n,finished:o,read:l,errors:r}),Object.assign(e,{waitingFor:t.waiting_for,isCancelled:t.cancelled})}function Xl(e,t){e.finished+=1,e.totals.set(t.result,(e.totals.get(t.result)??0)+1),t.result==="planned"&&e.planned.push(t),nd.includes(t.result)&&e.failures.push(t)}function eo({title:e,onClose:t,children:n}){let o=ht();ot(()=>{let r=document.activeElement;return o.current.showModal(),Kn(),()=>queueMicrotask(()=>r.isConnected?r.focus():Kn())},[]);let l=r=>{r.target===o.current&&t()};return c`<dialog
    ref=${o}
    aria-labelledby="dialog-title"
    onCancel=${l}
    onClose=${l}
  >
    <h2 id="dialog-title" tabindex="-1">${e}</h2>
    ${n}
  </dialog>`}var sd=256*1024,Va=16*1024*1024;function za({action:{message:e,needsTarget:t},status:n,onSubmit:o,onClose:l}){let[r,s]=j(null);async function a(u){u.preventDefault();let{body:d,to:h}=u.target.elements;try{o({to:h?.value||void 0,to_handlers:new FormData(u.target).getAll("handler"),body_base64:d&&Oa(await cd(d))})}catch($){s($)}}return c`<form class="stack" onSubmit=${a}>
    ${e&&c`<${ad} original=${e.body} />`}
    ${t&&c`<${id} subscriptions=${n.subscriptions} />`}
    <${Ve} error=${r} />
    <div class="dialog-actions">
      <${X} onClick=${l}>Cancel<//>
      <${X} type="submit" kind="primary">Preview<//>
    </div>
  </form>`}function id({subscriptions:e}){let[t,n]=j(""),o=e.filter(({name:l})=>l===t).flatMap(Zn);return c`
    <label class="field">
      Subscription for dead letters that name none
      <select name="to" onChange=${l=>n(l.target.value)}>
        <option value="">Leave them out</option>
        ${e.map(({name:l})=>c`<option value=${l}>${l}</option>`)}
      </select>
    </label>
    ${o.length>1&&c`<div key=${t} class="stack tight" role="group" aria-labelledby="to-handlers">
        <p id="to-handlers">Handlers that haven't handled them yet</p>
        ${o.map(l=>c`<label><input type="checkbox" name="handler" value=${l} /> ${l}</label>`)}
      </div>`}
  `}function ad({original:e}){let[t,n]=j(e);if(e==null||e.length>sd||e.includes("\r"))return c`
      <p>
        This body is binary, is large, or has carriage returns, so the page can't edit it exactly.
        Download it, correct it, and choose the file.
      </p>
      <label class="field">Corrected body<input name="body" type="file" required /></label>
    `;let o=ll(e)&&!ll(t);return c`
    <label class="field" for="corrected-body">Corrected body</label>
    <textarea
      id="corrected-body"
      name="body"
      rows="10"
      spellcheck=${!1}
      value=${t}
      onInput=${l=>n(l.target.value)}
    />
    <p class="note" role="status">
      ${o?"The original was valid JSON, but this isn't.":"The headers stay the same."}
    </p>
  `}async function cd(e){if(!e.files)return ol(e.value);let[t]=e.files;if(t.size>Va)throw new Error(`the file is larger than ${Mn(Va)}`);return new Uint8Array(await t.arrayBuffer())}function He({label:e,columns:t,rows:n,rowKey:o,isNested:l}){let r=({title:u,kind:d=""})=>c`<th scope="col" class=${d}>
      <span class=${d.includes("control")?"visually-hidden":""}>${u}</span>
    </th>`,s=u=>t.map(({title:d,kind:h,cell:$})=>c`<td class=${h} data-title=${d}>${$(u)}</td>`),a=u=>c`<tr key=${o(u)} class=${l?.(u)?"nested":void 0}>${s(u)}</tr>`;return c`<table aria-label=${e}>
    <thead><tr>${t.map(r)}</tr></thead>
    <tbody>${n.map(a)}</tbody>
  </table>`}function xt(e,t,n=25){let[o,l]=j(0),r=Math.max(0,Math.ceil(e.length/n)-1),s=Math.min(o,r),a=s*n,u=e.slice(a,a+n),d=c`<${to}
    label=${t}
    text="${F(a+1)}–${F(a+u.length)} of ${F(e.length)}"
    onPrevious=${s>0&&(()=>l(s-1))}
    onNext=${s<r&&(()=>l(s+1))}
  />`;return{rows:u,pager:d,reset:()=>l(0)}}function tr(e,t,n){let[o,l]=j(""),r=o.trim().toLowerCase(),s=e.filter($=>n($).some(_=>_.toLowerCase().includes(r))),{rows:a,pager:u,reset:d}=xt(s,t),h=$=>{l($),d()};return{rows:a,pager:u,search:{label:`Search ${t}`,value:o,onInput:h}}}function to({label:e,text:t,onPrevious:n,onNext:o}){return!n&&!o?null:c`<nav class="pager" aria-label="Pages of ${e}">
    <span class="grow muted">${t}</span>
    <${X} kind="small" isDisabled=${!n} onClick=${n}>Previous<//>
    <${X} kind="small" isDisabled=${!o} onClick=${o}>Next<//>
  </nav>`}var ud=5;function nr({label:e,progress:t}){let{selected:n,finished:o,read:l,waitingFor:r,failures:s,interruption:a}=t,u=[n>0&&`${F(o)} of ${F(n)} done`,n===0&&o>0&&`${F(o)} found`,s.length>0&&Pe(s.length,"failure"),l>0&&`${F(l)} received from the broker`,r&&`waiting for ${r}`];return c`<div class="stack tight">
    <p class="lead" role="status">${e}…</p>
    <${Ss} label=${e} finished=${o} selected=${n} />
    <p class="muted"><${L} value=${u.filter(Boolean).join(" \xB7 ")||"Starting"} /></p>
    ${a&&c`<${ye} level="warning">
        <${L} value="Connection lost: ${a}. The page keeps trying." />
      <//>`}
  </div>`}function Ss({label:e,finished:t,selected:n}){return n===0?c`<progress key="unknown" aria-label=${e} />`:c`<progress aria-label=${e} max=${n} value=${t} />`}function xs({task:{progress:e,error:t,continues:n},name:o}){let{totals:l,failures:r,errors:s,isCancelled:a,read:u}=e,d=Array.from(l,([C,k])=>`${F(k)} ${C}`),h=o==="scan"?`${$t(u)} read`:"nothing was done",$=d.join(", ")||h;if(t){let C=n&&(t.status===0||t.status>=500||e.jobId);return c`
      <${Ve}
        error=${t}
        title=${C?"The result is unknown":"The host refused it"}
      />
      ${d.length>0&&c`<p>Until then: ${$}.</p>`}
      ${C&&c`<p>The job may still run. It is safe to repeat the action.</p>`}
      <${al} progress=${e} />
    `}let _=r.length>0||s.length>0;return c`
    <p class="lead" role="status"><${_n} level=${a?"warning":_?"error":"ok"} />${a?"Cancelled":_?"Ended with problems":"Done"}: ${$}</p>
    <${al} progress=${e} />
  `}function al({progress:{errors:e,failures:t},title:n="Failures"}){return c`
    ${e.map(o=>c`<${ye} level="warning"><${L} value=${o} /><//>`)}
    ${t.length>0&&c`<h3>${n} (${F(t.length)})</h3>
      <${ks} label="failures" reports=${t} />`}
  `}function ks({label:e,reports:t}){let{rows:n,pager:o}=xt(t,e,ud),l=({result:r,detail:s})=>`${r}${r==="planned"?"":":"} ${s}`;return c`<div class="reports">
    <ul aria-label=${e}>
      ${n.map(r=>c`<li>
          <code><${L} value=${r.id} /></code>
          <span><${L} value=${l(r)} max=${600} /></span>
        </li>`)}
    </ul>
    ${o}
  </div>`}var fd=1e6,Ts={redrive:{title:"Redrive dead letters",verb:"redrive",effect:"Each goes back to its handler, and is removed once the handler has confirmed it."},correct:{title:"Correct and redrive",verb:"redrive",effect:"The handler gets the corrected body. After an ack, the dead letter is removed."},discard:{title:"Discard dead letters",verb:"discard",effect:"Discarding removes them permanently. You can't undo it."},save:{title:"Save dead letters",verb:"save",effect:"They stay where they are. The file has one message a line, like the output of the command."},scan:{title:"Scan the destinations"}};function ja({action:e,status:t,onClose:n}){let o=e.name==="correct"||e.name==="redrive"&&e.needsTarget,[l,r]=j(o?null:{}),s=()=>{n(),gn()},a=c`<${za}
    action=${e}
    status=${t}
    onSubmit=${r}
    onClose=${s}
  />`;return e.jobId||e.name==="scan"?a=c`<${dd} action=${e} onClose=${s} />`:l&&(a=c`<${pd} action=${e} options=${l} onClose=${s} />`),c`<${eo} title=${Ts[e.name].title} onClose=${s}>${a}<//>`}function or(){let[e,t]=j(null),n=ht();Xe(()=>()=>n.current?.abort(),[]);async function o(l,{continues:r=!1}={}){let s=new AbortController;n.current=new AbortController;let{signal:a}=n.current;r||(a.onabort=()=>s.abort());let u=h=>a.aborted||t($=>({...$,...h})),d=()=>{s.abort(),u({isCancelling:!0})};t({progress:Po(),continues:r,onCancel:d});try{u({progress:await l({onProgress:$=>u({progress:$}),cancel:s.signal,leave:a}),isDone:!0})}catch(h){u({error:h,isDone:!0})}r&&gn()}return[e,o]}function dd({action:{name:e,jobId:t},onClose:n}){let[o,l]=or();ot(()=>{l(a=>t?bs({id:t},a):er("scan",{},a),{continues:!0})},[]);let r=e==="scan"&&zt("dead-letters",{scan:!0});return o&&c`<${Wa} task=${o} name=${e} equivalent=${r} onClose=${n} />`}function pd({action:{name:e,filter:t},options:n,onClose:o}){let[l,r]=or(),[s,a]=or(),[u,d]=j(""),{verb:h}=Ts[e];ot(()=>{let b={filter:t,all:gs(t),dry_run:!0,...n};r(C=>h==="save"?Ua(t,C):er(h,b,C))},[]);function $(b){if(h==="save")return a(k=>ys(b,k));let C={filter:{...t,ids:b},...n,...u&&{rate:Number(u)}};a(k=>er(h,C,k),{continues:!0})}let _=Ql(h==="save"?"export":h,t,{to:n.to,"to-handler":n.to_handlers,rate:u&&Number(u),"with-body":e==="correct"&&"corrected.json"}),g={name:e,equivalent:_,onClose:o};return s?c`<${Wa} task=${s} ...${g} />`:l?.isDone&&!l.error&&!l.progress.isCancelled?c`<${md}
      progress=${l.progress}
      rate=${u}
      onRate=${d}
      onConfirm=${$}
      ...${g}
    />`:c`
    <${Ve} error=${l?.error} title="The preview failed" />
    ${l?.progress.isCancelled&&c`<${ye}>The preview was cancelled.<//>`}
    ${l&&!l.isDone&&c`<${nr} label="Preparing the preview" progress=${l.progress} />`}
    <p class="muted">Nothing changes until you confirm.</p>
    <div class="dialog-actions"><${X} onClick=${o}>Cancel<//></div>
  `}function md({name:e,progress:t,equivalent:n,rate:o,onRate:l,onConfirm:r,onClose:s}){let[a,u]=or(),{verb:d,effect:h}=Ts[e],$=t.planned.slice(0,il),_=$.map(k=>k.id),g=a&&!a.isDone;if(_.length===0)return c`
      <p class="lead" role="status">There is nothing to ${d}.</p>
      <${al} progress=${t} />
      <div class="dialog-actions"><${X} onClick=${s}>Close<//></div>
    `;let b=k=>{k.preventDefault(),r(_)},C=()=>u(k=>ys(_,k));return c`<form class="stack" onSubmit=${b}>
    <div role="status">
      <p class="lead">This will ${d} ${$t(_.length)}.</p>
      <p class="muted">${h}</p>
    </div>
    ${t.planned.length>il&&c`<${ye}>More match. One action takes ${F(il)}; repeat it for the rest.<//>`}
    <${ks} label="planned dead letters" reports=${$} />
    <${al} progress=${t} title="Left out" />
    ${e==="redrive"&&_.length>1&&c`<${hd} rate=${o} onRate=${l} />`}
    ${g&&c`<${nr} label="Saving" progress=${a.progress} />`}
    ${a?.isDone&&c`<${xs} task=${a} name="save" />`}
    <${st} text=${n} />
    <div class="dialog-actions">
      <${X} onClick=${s}>Cancel<//>
      ${d==="discard"&&c`<${X} isDisabled=${g} onClick=${C}>Save a copy<//>`}
      <${X}
        type="submit"
        kind=${d==="discard"?"primary danger":"primary"}
        isDisabled=${g}
      >
        ${yt(d)} ${$t(_.length)}
      <//>
    </div>
  </form>`}function hd({rate:e,onRate:t}){return c`<label class="field inline">
    Maximum rate per second
    <input
      type="number"
      min="1"
      max=${fd}
      placeholder="No limit"
      value=${e}
      onInput=${n=>t(n.target.value)}
    />
  </label>`}function Wa({task:e,name:t,equivalent:n,onClose:o}){let{progress:l,isDone:r,isCancelling:s,continues:a,onCancel:u}=e,d=s?"Finishing the messages in progress":"In progress";return c`
    ${r&&c`<${xs} task=${e} name=${t} />`}
    ${!r&&c`<${nr} label=${d} progress=${l} />`}
    ${!r&&a&&c`<p class="muted">The job continues if you close this dialog or the tab.</p>`}
    ${n&&c`<${st} text=${n} />`}
    <div class="dialog-actions">
      ${!r&&c`<${X} isDisabled=${s} onClick=${u}>
          ${a?"Cancel job":"Cancel"}
        <//>`}
      ${(r||a)&&c`<${X} onClick=${o}>Close<//>`}
    </div>
  `}var $d=["unacceptable","delivery-error","none"],Ga=3;function cl(e,t,n={}){let o=r=>Re(e,{...r,...n}),l=r=>Bt(o(Jl(t)),r);return me(o(t),{intervalMs:At,load:l})}function lr({filter:e,link:t,status:n}){let o=d=>location.replace(t({...e,...d})),[l,r]=j(e.text??"");Xe(()=>r(e.text??""),[e.text]),Xe(()=>{if(l===(e.text??""))return;let d=setTimeout(()=>o({text:l}),Gl);return()=>clearTimeout(d)},[l,t(e)]);let s=(d,h)=>[...new Set([...h,e[d]])].filter(Boolean),a=(d,h,$,_,g=b=>b)=>c`<select
      aria-label=${h}
      value=${e[d]??""}
      onChange=${b=>o({[d]:b.target.value})}
    >
      <option value="">${$}</option>
      ${s(d,_).map(b=>c`<option value=${b}>${g(b)}</option>`)}
    </select>`,u=(d,h)=>e[d]&&c`<a class="chip" href=${t({...e,[d]:null})} title="Remove this filter">
      <${L} value=${h} max=${80} /><span aria-hidden="true">×</span>
    </a>`;return c`<div class="filters" role="search" aria-label="Dead letters">
    <${dn} label="Search errors" value=${l} onInput=${r} />
    ${a("subscription","Subscription","All subscriptions",jl(n).map(d=>d.name))}
    ${a("reason","Reason","Any reason",$d)}
    ${a("since","Time of rejection","Any time",sl.keys(),_d)}
    ${u("group",`Group ${e.group}`)}
    ${u("handler",gd(e.handler))}
    ${u("missing","Only in the index")}
  </div>`}function no({scope:e="",selection:t,onAction:n}){let o=(l,r,s)=>c`<${X} kind=${r} needs=${s} onClick=${()=>n({name:l,...t})}>
      ${`${yt(l)} ${e}`.trim()}
    <//>`;return[o("save"),o("discard","danger","operate"),o("redrive","primary","operate")]}function Ya({destinations:e}){return e.every(t=>!t.is_configured||t.depth===t.indexed)}function rr({summary:e,filter:t,onAction:n}){if(!e)return null;if(t.missing)return c`<${ye}>
      Only the index still has these copies. The broker has dropped the messages, or another host
      or program has removed them, maybe after a redrive.
    <//>`;let o=e.destinations.filter(u=>u.is_configured&&u.depth!==u.indexed),l=e.destinations.filter(u=>u.missing>0),r=o.some(u=>u.depth>u.indexed)?"warning":"info",s=c`<${X}
    kind="small"
    needs="operate"
    onClick=${()=>n({name:"scan"})}
  >
    Scan
  <//>`,a=c`<a class="button small" href=${Z.groups({missing:!0})}>
    Show copies
  </a>`;return c`
    ${o.length>0&&c`<${ye} level=${r} action=${s}>
        <strong>This list may be incomplete.</strong> A scan reads the destinations.
        <${qa} destinations=${o} describe=${vd} />
      <//>`}
    ${l.length>0&&c`<${ye} action=${a}>
        <strong>The index has copies that aren't in this list.</strong>
        <${qa} destinations=${l} describe=${wd} />
      <//>`}
  `}function qa({destinations:e,describe:t}){let n=l=>c`<p><${L} value=${t(l)} /></p>`,o=e.length-Ga;return c`
    ${e.slice(0,Ga).map(n)}
    ${o>0&&c`<p>and ${F(o)} more</p>`}
  `}function gd(e=""){return An(e)?`No handler (${Vt(e)})`:`Handler ${e}`}function _d(e){return sl.get(e).label}function vd({name:e,depth:t,indexed:n}){return t==null?`${e} didn't report its number of dead letters.`:`${e} has ${$t(t)}, but the host knows ${F(n)}.`}function wd({name:e,missing:t,is_configured:n}){return n?`${e} no longer delivers ${$t(t)}.`:`${e} had ${$t(t)}, but this host's configuration doesn't name it.`}var sr=16*1024,bd=1024*1024,yd=["originalTopic","originalMessageType","originalMessageId","originalTimestamp","rejectionReason","rejectionCause","rejectionMessage","rejectionTimestamp","rejectedBy","deliveryCount","redriveCount","firstRejection"];function Ka({id:e,filter:t,jobs:n,onAction:o}){let l=/^[\da-f-]+$/.test(e),r=me(l?ct`v1/dead-letters/${e}`:null,{intervalMs:null}),s=!l||r.error?.status===404,a=!s&&r.data,u=[["Dead letters",Z.groups()]];Object.keys(t).length>0&&u.push([t.group?"Group":"List",Z.list(t)]);let d=c`Dead letter <code><${L} value=${e} max=${64} /></code>`;return c`
    <${it} title="Dead letter" heading=${d} parents=${u}>
      ${a&&c`<${Sd} letter=${a} isMissing=${t.missing} onAction=${o} />`}
    <//>
    <${fn} needs="operate" action="Correcting, redriving and discarding" />
    ${n}
    ${s?c`<div class="card">
            <${Le} title="The host doesn't know this dead letter">
              ${"It may have been redriven or discarded. "}
              <a href=${u.at(-1)[1]}>Show the others</a>
            <//>
          </div>`:c`<${Ie} result=${r} what="the dead letter">
            ${h=>c`<${xd} ...${h} />`}
          <//>`}
  `}function Sd({letter:{entry:e,message:t},isMissing:n,onAction:o}){let r={filter:{ids:[e.id],...n&&{missing:!0}},needsTarget:!e.subscription};return c`
    <${X} needs="operate" onClick=${()=>o({name:"correct",message:t,...r})}>Correct<//>
    <${no} selection=${r} onAction=${o} />
  `}function xd({entry:e,message:t}){let n=[["Error",e.error||"The message has no error text."],["Error of the last redrive",e.redrive_error],["First error",e.first_error]],o=([l,r])=>r&&c`<${he} title=${l}>
      <pre class="error-text"><${L} value=${r} max=${sr} /></pre>
    <//>`;return c`<div class="columns">
    <div class="stack">
      ${n.map(o)}
      <${Cd} id=${e.id} message=${t} />
      <${Td} headers=${t.headers} />
    </div>
    <${kd} entry=${e} message=${t} />
  </div>`}function kd({entry:e,message:t}){let n=[["Subscription",e.subscription],["Handler",e.handler&&c`<${un} name=${e.handler} />`],["Version",e.version&&c`<${rt} digest=${e.version} />`],["Rejected",c`<${lt} value=${e.rejected_at} />`],["Reason",e.reason],["Deliveries",e.deliveries],["Redrives",e.redrives],["Destination",e.destination],["Moved from",e.moved_from],["Message id",c`<code><${L} value=${e.message_id} /></code>`],["Ordering key",e.ordering_key],["Content type",t.content_type]];return c`<${he} title="Details">
    <${Xn} rows=${n} />
    <div class="card-footer">
      <${st} text=${Ql("show",{ids:[e.id]})} />
    </div>
  <//>`}function Td({headers:e}){let t=Array.isArray(e)?e:Object.entries(e),{rows:n,pager:o}=xt(t.filter(([l])=>!yd.includes(l)),"headers");return c`<${he} title="Headers">
    ${n.length>0&&c`<${Xn} kind="facts headers" rows=${n} />`}
    ${n.length===0&&c`<p class="empty">The sender set no headers.</p>`}
    ${o}
  <//>`}function Cd({id:e,message:t}){let n=qn(()=>Na(t),[t]),o=qn(()=>Ed(t,n),[t]),[l,r]=j(o[0]),s=u=>c`<button type="button" aria-pressed=${u===l} onClick=${()=>r(u)}>
      ${u}
    </button>`,a=c`
    <span class="muted">${Mn(n.length)}</span>
    <div class="segments" role="group" aria-label="Format">${o.map(s)}</div>
    <${X} kind="small" onClick=${()=>Kl(`${e}.bin`,[n])}>Download<//>
  `;return c`<${he} title="Body" tools=${a}>
    ${n.length>0?c`<${Md} key=${l} format=${l} text=${t.body} bytes=${n} />`:c`<p class="empty">The body is empty.</p>`}
  <//>`}function Ed({body:e},t){return e==null?["Hex"]:t.length<=bd&&ll(e)?["Text","JSON","Hex"]:["Text","Hex"]}function Md({format:e,text:t,bytes:n}){let[o,l]=j(0),r=qn(()=>e==="Hex"?n:e==="JSON"?Ia(t):t,[n]),s=Math.ceil(r.length/sr),[a,u]=[o*sr,(o+1)*sr],d=e==="Hex"?Ra(n,a,u):r.slice(nl(r,a),nl(r,u));return c`
    <pre
      class="body ${e.toLowerCase()}"
      tabindex="0"
      role="group"
      aria-label="Content of the body"
    >
      <${L} value=${d} max=${1/0} />
    </pre>
    <${to}
      label="the body"
      text="Part ${F(o+1)} of ${F(s)}"
      onPrevious=${o>0&&(()=>l(o-1))}
      onNext=${o+1<s&&(()=>l(o+1))}
    />
  `}function Ja({filter:e,status:t,jobs:n,onAction:o}){let l=cl("v1/dead-letters/summary",e),{total:r,groups:s=[]}=l.data??{},a={filter:e,needsTarget:s.some(u=>!u.handler)};return c`
    <${it} title="Dead letters">
      ${r>0&&c`<${no} scope="all" selection=${a} onAction=${o} />`}
    <//>
    <${fn} needs="operate" action="Scanning, redriving and discarding" />
    ${n}
    <${rr} summary=${l.data} filter=${e} onAction=${o} />
    <section class="card" aria-label="Groups">
      <${lr} filter=${e} link=${Z.groups} status=${t} />
      <${Ie} result=${l} what="the dead letters">
        ${u=>c`<${Ad} summary=${u} filter=${e} />`}
      <//>
    </section>
  `}function Ad({summary:e,filter:t}){let{groups:n,total:o}=e,{rows:l,pager:r}=xt(n,"groups"),s=o-cn(n.map(d=>d.count));return o===0?c`<${Cs} summary=${e} filter=${t} />`:c`
    <${He} label="Groups" columns=${[{title:"Cause",kind:"main long",cell:d=>c`<a href=${Z.list({...t,group:d.id})}>
      <${L} value=${d.cause||"no error text"} max=${200} />
    </a>`},{title:"Count",kind:"number",cell:d=>c`<${gt} value=${d.count} />`},{title:"Handler",kind:"name",cell:d=>c`<${ir} ...${d} />`},{title:"First",cell:d=>c`<${lt} value=${d.first} />`},{title:"Last",cell:d=>c`<${lt} value=${d.last} />`}]} rows=${l} rowKey=${d=>d.id} />
    ${r}
    <p class="card-footer note">
      ${$t(o)}.
      ${s>0&&` Smaller groups have ${$t(s)}; a filter shows them.`}
      ${n.some(d=>d.cause.includes("*"))&&" A * stands for the parts that differ."}
      ${" "}<a href=${Z.list(t)}>List all</a>
    </p>
  `}function ir({handler:e,destination:t}){return e?c`<${un} name=${e} />`:c`<span class="muted">unknown, in <${L} value=${t} max=${140} /></span>`}function Cs({summary:e,filter:t}){return Object.keys(t).length>0?c`<${Le} title="No dead letter matches">
      <a href=${Z.groups()}>Show all groups</a>
    <//>`:!e||!Ya(e)?c`<${Le} title="The host knows no dead letters">There may still be some.<//>`:c`<${Le} title="No dead letters">
    Messages appear here if a handler rejects them, or if they run out of retries.
  <//>`}var Qa=50,Pd={title:"Handler",kind:"name",cell:e=>c`<${ir} ...${e} />`};function Za({filter:e,status:t,jobs:n,onAction:o}){let l=cl("v1/dead-letters/summary",e),{total:r,groups:s=[]}=l.data??{},a=e.group&&s[0],u={filter:e,needsTarget:s.some(g=>!g.handler)},d=e.group?"Group of dead letters":"List of dead letters",h=a?.cause?c`<${L} value=${a.cause} max=${200} />`:d,$=a&&c`${$t(r)} · <${ir} ...${a} />`,_=[["Dead letters",Z.groups({...e,group:null})]];return c`
    <${it} title=${d} heading=${h} parents=${_} subtitle=${$}>
      ${r>0&&c`<${no} scope="all" selection=${u} onAction=${o} />`}
    <//>
    <${fn} needs="operate" action="Scanning, redriving and discarding" />
    ${n}
    <${rr} summary=${l.data} filter=${e} onAction=${o} />
    <section class="card" aria-label="List">
      <${lr} filter=${e} link=${Z.list} status=${t} />
      <${Ld}
        key=${Z.list(e)}
        filter=${e}
        summary=${l.data}
        onAction=${o}
      />
    </section>
  `}function Ld({filter:e,summary:t,onAction:n}){let[o,l]=j([]),r=cl("v1/dead-letters",e,{limit:Qa,after:o.at(-1)}),{entries:s=[],next:a}=r.data??{},u=o.length*Qa,d=`${F(u+1)}\u2013${F(u+s.length)}`,h=s.length>0&&t?`${d} of ${F(t.total)}`:"";return c`
    <${Ie} result=${r} what="the dead letters">${({entries:_,withheld:g})=>c`
    <${Dd} entries=${_} withheld=${g} />
    ${_.length>0?c`<${Nd} entries=${_} filter=${e} onAction=${n} />`:o.length>0?c`<p class="empty">The dead letters of this page are gone.</p>`:c`<${Cs} summary=${t} filter=${e} />`}
  `}<//>
    <${to}
      label="dead letters"
      text=${h}
      onPrevious=${o.length>0&&(()=>l(o.slice(0,-1)))}
      onNext=${a&&(()=>l([...o,a]))}
    />
  `}function Dd({entries:e,withheld:t}){let n=Object.entries(t).filter(([r])=>e.every(s=>s.id!==r));if(n.length===0)return null;let[[o,l]]=n;return c`<${ye} level="warning">
    <${L} value="This page omits ${$t(n.length)}, such as ${o}: ${l}" />
  <//>`}function Nd({entries:e,filter:t,onAction:n}){let[o,l]=j([]),r=e.filter(g=>o.includes(g.id)),s=r.map(g=>g.id),a={filter:{...t,ids:s},needsTarget:r.some(g=>!g.subscription)},u=s.length===e.length,d=()=>l(u?[]:e.map(g=>g.id)),h=g=>l(s.includes(g)?s.filter(b=>b!==g):[...s,g]),_=[{title:"Selected",kind:"control check",cell:({id:g})=>c`<input
      type="checkbox"
      aria-label="Select ${g}"
      checked=${s.includes(g)}
      onChange=${()=>h(g)}
    />`},{title:"Id",kind:"main id",cell:({id:g})=>c`<a href=${Z.deadLetter(g,t)}><code>${g}</code></a>`},{title:"Rejected",cell:g=>c`<${lt} value=${g.rejected_at} />`},...t.group?[]:[Pd],{title:"Redrives",kind:"number",cell:g=>c`<${gt} value=${g.redrives} />`},{title:"Error",kind:"long",cell:g=>c`<${L} value=${g.error} max=${160} />`}];return c`
    <div class="selection">
      <label class="grow">
        <input
          type="checkbox"
          checked=${u}
          indeterminate=${s.length>0&&!u}
          onChange=${d}
        />
        Select this page
      </label>
      ${s.length>0&&c`<div class="actions">
          <${no}
            scope="${s.length} selected"
            selection=${a}
            onAction=${n}
          />
        </div>`}
    </div>
    <${He}
      label="Dead letters"
      columns=${_}
      rows=${e}
      rowKey=${g=>g.id}
    />
  `}var Od=3;function Xa({onAction:e}){let{data:t=[],error:n}=me("v1/jobs",{load:Rd}),o=t.filter(l=>!vs.has(l.id));return c`
    ${n?.status!==0&&c`<${Ve} error=${n} title="Can't load the running jobs" />`}
    ${o.length>0&&c`<${he} title="Jobs">
        <ul class="rows">
          ${o.map(l=>c`<${Id} key=${l.id} job=${l} onAction=${e} />`)}
        </ul>
      <//>`}
  `}async function Rd(e,t=[]){let{jobs:n}=await Bt("v1/jobs",e),o=t.filter(l=>!l.dry_run&&n.every(r=>r.id!==l.id));return[...n,...o.slice(0,Od).map(l=>({...l,hasEnded:!0}))]}function Id({job:e,onAction:t}){let[{isCancelling:n,error:o},l]=j({}),{id:r,operation:s,dry_run:a,started_by:u,selected:d,finished:h,failures:$,hasEnded:_}=e,g=a?`Preview of a ${s}`:yt(s),b=d>0?`${F(h)} of ${F(d)} done`:"running",C=_?"ended":b+($>0?`, ${Pe($,"failure")}`:""),k=()=>t({name:s,jobId:r}),A=()=>{l({isCancelling:!0}),ws(r).then(gn,y=>l({error:y}))};return c`<li>
    <div class="grow stack tight">
      <p><strong>${g}</strong> · ${C}</p>
      ${!_&&c`<${Ss} label=${g} finished=${h} selected=${d} />`}
      <p class="note">Started by <${L} value=${u} max=${200} /></p>
      <${Ve} error=${o} title="Can't cancel it" />
    </div>
    <div class="actions">
      ${!a&&c`<${X} kind="small" needs="operate" onClick=${k}>
          ${_?"Show result":"Show progress"}
        <//>`}
      ${!_&&c`<${X} kind="small" needs="operate" isDisabled=${n} onClick=${A}>
          Cancel job
        <//>`}
    </div>
  </li>`}function ec({page:e,query:t,status:n}){let[o,l]=j(null),r=Ha(t);Xe(()=>()=>l(null),[t.toString()]);let s=d=>l({...d,filter:Jl(d.filter??{})}),a=c`<${Xa} onAction=${s} />`;return c`
    <${e?e==="list"?Za:Ka:Ja} id=${e} filter=${r} status=${n} jobs=${a} onAction=${s} />
    ${o&&c`<${ja} action=${o} status=${n} onClose=${()=>l(null)} />`}
  `}function tc(e){return e?.destinations.filter(n=>n.is_configured&&n.depth==null)?.map(n=>n.name)??[]}function nc(e){let t=new Map;for(let{name:n,warnings:o=[]}of e)for(let l of o)t.set(l,[...t.get(l)??[],n]);return[...t].map(([n,o])=>`${o.join(", ")}: ${n}`)}function oc(e,t){return e&&Object.hasOwn(e.subscriptions,t)?e.subscriptions[t]:null}function Es(e){return e.healthy&&e.condition==="running"}function lc(e){return e.condition==="paused"}function rc({digest:e,component:t,compiling:n,problem:o}){return!(e||t||n||o)}var Hd=[{title:"Handler",kind:"main",cell:({name:e})=>c`<${un} name=${e} />`},{title:"State",cell:e=>c`<${As} handler=${e} />`},{title:"Version",cell:({digest:e})=>e?c`<${rt} digest=${e} />`:"\u2013"},{title:"Problem or last error",kind:"long",cell:e=>c`<${Bd} ...${e} />`}];function sc({status:e}){let{handlers:t}=e,n=a=>a.problem?2:a.canary_error||a.canary?1:0,o=t.toSorted((a,u)=>n(u)-n(a)),{rows:l,pager:r,search:s}=tr(o,"handlers",a=>[a.name,a.digest]);return c`
    <${it} title="Handlers">${t.length>0&&c`<${dn} ...${s} />`}<//>
    <div class="card">
      ${l.length>0?c`<${Ms} rows=${l} />`:t.length>0||Qt(e)?c`<${Le} title="No handler matches" />`:c`<${Le} title="No handlers">
                The operator adds them to the configuration file.
              <//>`}
      ${r}
      ${Qt(e)&&c`<p class="card-footer note">
          A tenant on a plan appears here only while this host has loaded it.
          ${" "}<a href=${Z.tenants()}>Find any tenant</a>
        </p>`}
    </div>
  `}function Ms({rows:e}){return c`<${He} label="Handlers" columns=${Hd} rows=${e} rowKey=${t=>t.name} />`}function As({handler:e}){let[t,n]=Fd(e);return c`<${St} level=${t}>${n}<//>`}function Fd(e){return e.problem?["error","has a problem"]:e.compiling?["info","compiling"]:e.canary?["info",`canary at ${e.canary.percent}%`]:e.canary_error?["warning","canary rolled back"]:rc(e)?["warning","no version yet"]:["info","loaded"]}function Bd({problem:e,canary_error:t,last_error:n}){let o=e??t;return o?c`<${L} value=${o} max=${200} />`:n?c`<${L} value=${n.detail} max=${200} />
    <div class="secondary"><${lt} value=${n.at} /></div>`:c`<span class="muted">none</span>`}var Ud=1e3,ic=200,Vd=2e3,zd=5,jd=[{title:"Error",kind:"main long",cell:e=>c`<${L} value=${e.detail} max=${600} />`},{title:"Fault",cell:e=>c`<${L} value=${e.fault} />`},{title:"Times",kind:"number",cell:e=>c`<${gt} value=${e.times} />`},{title:"Last",cell:e=>c`<${lt} value=${e.at} />`}];function ac({handler:{name:e,last_error:t}}){let n=`${En(e)}/logs`,o=me(n,{load:(r,s)=>Wd(n,r,s)}),l=Gd(o.data?.lines??[],t);return c`
    ${l.length>0&&c`<${he} title="Last errors">
        <${He}
          label="Last errors"
          columns=${jd}
          rows=${l}
          rowKey=${r=>r.detail}
        />
      <//>`}
    <${qd} name=${e} log=${o} />
  `}async function Wd(e,t,n={lines:[],total:0}){let o=await Bt(Re(e,{after:n.next}),t);if(o.lines.length===0)return{...n,next:o.next};let l=`${Pe(o.skipped,"line")} skipped: too many to show`,s=[...o.skipped>0?[{at:o.lines[0].at,level:"warn",text:l}]:[],...o.lines].map((u,d)=>({...u,key:n.total+d}));return{lines:[...n.lines,...s].slice(-Ud),next:o.next,total:n.total+s.length}}function Gd(e,t){let n=new Map;for(let{fault:o,text:l,at:r}of e.filter(s=>s.fault))n.set(l,{fault:o,detail:l,at:r,times:(n.get(l)?.times??0)+1});return t&&!(n.get(t.detail)?.times>t.times)&&n.set(t.detail,t),[...n.values()].sort((o,l)=>l.at.localeCompare(o.at)).slice(0,zd)}function qd({name:e,log:t}){let[n,o]=j(""),[l,r]=j(null),a=c`
    <${dn} label="Search logs" value=${n} onInput=${o} />
    <${X} kind="small" onClick=${()=>r(l?null:t.data?.lines)}>${l?"Follow":"Stop following"}<//>
  `;return c`<${he} title="Logs" tools=${a}>
    <${Ie} result=${t} what="the logs">
      ${({lines:u})=>c`<${Yd} lines=${l??u} query=${n} />`}
    <//>
    <div class="card-footer">
      <${st} text=${zt("logs",{handler:e,follow:!0})} />
    </div>
  <//>`}function Yd({lines:e,query:t}){let n=ht(),o=ht(!0),l=qn(()=>{let s=t.toLowerCase(),a=({level:u,text:d,version:h,message_id:$,host:_})=>[u,d,h,$,_].some(g=>g?.toLowerCase().includes(s));return e.filter(a).slice(-ic).map(u=>c`<${Kd} key=${u.key} line=${u} />`)},[e,t]);ot(()=>{o.current&&n.current?.scrollTo(0,n.current.scrollHeight)},[l]);let r=({target:s})=>{o.current=s.scrollHeight-s.scrollTop-s.clientHeight<8};return e.length===0?c`<${Le} title="No lines yet">New ones take a second or two.<//>`:l.length===0?c`<${Le} title="No line matches" />`:c`<div
    class="log"
    ref=${n}
    onScroll=${r}
    tabindex="0"
    role="log"
    aria-live="off"
    aria-label="Log lines"
  >
    ${l.length===ic&&c`<p class="muted">The search also finds earlier lines.</p>`}
    ${l}
  </div>`}function Kd({line:{at:e,level:t,text:n,fault:o,context:l,version:r,message_id:s,host:a,backtrace:u=[]}}){let h=[(o?`handler failed (${o}): `:l?`${l}: `:"")+n,...u.map(_=>`    ${_}`)].join(`
`),$=[a,s&&`message ${s}`].filter(Boolean).join(", ");return c`<div class="line" data-level=${t} title=${$}>
    <${lt} value=${e} />
    <span class="level">${t}</span>
    <span class="muted">${Jn(r??"")}</span>
    <span class="text"><${L} value=${h} max=${Vd} /></span>
  </div>`}var Jd="uplot",Qd="u-hz",Zd="u-vt",Xd="u-title",ep="u-wrap",tp="u-under",np="u-over",op="u-axis",ro="u-off",lp="u-select",rp="u-cursor-x",sp="u-cursor-y",ip="u-cursor-pt",ap="u-legend",cp="u-live",up="u-inline",fp="u-series",dp="u-marker",cc="u-label",pp="u-value",fl="width",dl="height";var uc="bottom",Lo="left",Ps="right",Ys="#000",fc=Ys+"0",Ls="mousemove",dc="mousedown",Ds="mouseup",pc="mouseenter",mc="mouseleave",hc="dblclick",mp="resize",hp="scroll",$c="change",dr="dppxchange",Ks="--",Fo=typeof window<"u",Hs=Fo?document:null,No=Fo?window:null,$p=Fo?navigator:null,fe,ar;function Fs(){let e=devicePixelRatio;fe!=e&&(fe=e,ar&&Us($c,ar,Fs),ar=matchMedia(`(min-resolution: ${fe-.001}dppx) and (max-resolution: ${fe+.001}dppx)`),so($c,ar,Fs),No.dispatchEvent(new CustomEvent(dr)))}function Pt(e,t){if(t!=null){let n=e.classList;!n.contains(t)&&n.add(t)}}function Bs(e,t){let n=e.classList;n.contains(t)&&n.remove(t)}function Te(e,t,n){e.style[t]=n+"px"}function Zt(e,t,n,o){let l=Hs.createElement(e);return t!=null&&Pt(l,t),n?.insertBefore(l,o),l}function jt(e,t){return Zt("div",e,t)}var gc=new WeakMap;function pn(e,t,n,o,l){let r="translate("+t+"px,"+n+"px)",s=gc.get(e);r!=s&&(e.style.transform=r,gc.set(e,r),t<0||n<0||t>o||n>l?Pt(e,ro):Bs(e,ro))}var _c=new WeakMap;function vc(e,t,n){let o=t+n,l=_c.get(e);o!=l&&(_c.set(e,o),e.style.background=t,e.style.borderColor=n)}var wc=new WeakMap;function bc(e,t,n,o){let l=t+""+n,r=wc.get(e);l!=r&&(wc.set(e,l),e.style.height=n+"px",e.style.width=t+"px",e.style.marginLeft=o?-t/2+"px":0,e.style.marginTop=o?-n/2+"px":0)}var Js={passive:!0},gp={...Js,capture:!0};function so(e,t,n,o){t.addEventListener(e,n,o?gp:Js)}function Us(e,t,n,o){t.removeEventListener(e,n,Js)}Fo&&Fs();function Xt(e,t,n,o){let l;n=n||0,o=o||t.length-1;let r=o<=2147483647;for(;o-n>1;)l=r?n+o>>1:Lt((n+o)/2),t[l]<e?n=l:o=l;return e-t[n]<=t[o]-e?n:o}function Kc(e){return(n,o,l)=>{let r=-1,s=-1;for(let a=o;a<=l;a++)if(e(n[a])){r=a;break}for(let a=l;a>=o;a--)if(e(n[a])){s=a;break}return[r,s]}}var Jc=e=>e!=null,Qc=e=>e!=null&&e>0,hr=Kc(Jc),_p=Kc(Qc);function vp(e,t,n,o=0,l=!1){let r=l?_p:hr,s=l?Qc:Jc;[t,n]=r(e,t,n);let a=e[t],u=e[t];if(t>-1)if(o==1)a=e[t],u=e[n];else if(o==-1)a=e[n],u=e[t];else for(let d=t;d<=n;d++){let h=e[d];s(h)&&(h<a?a=h:h>u&&(u=h))}return[a??ve,u??-ve]}function $r(e,t,n,o){let l=xc(e),r=xc(t);e==t&&(l==-1?(e*=n,t/=n):(e/=n,t*=n));let s=n==10?vn:Zc,a=l==1?Lt:Wt,u=r==1?Wt:Lt,d=a(s(je(e))),h=u(s(je(t))),$=Oo(n,d),_=Oo(n,h);return n==10&&(d<0&&($=we($,-d)),h<0&&(_=we(_,-h))),o||n==2?(e=$*l,t=_*r):(e=nu(e,$),t=gr(t,_)),[e,t]}function Qs(e,t,n,o){let l=$r(e,t,n,o);return e==0&&(l[0]=0),t==0&&(l[1]=0),l}var Zs=.1,yc={mode:3,pad:Zs},ml={pad:0,soft:null,mode:0},wp={min:ml,max:ml};function pr(e,t,n,o){return _r(n)?Sc(e,t,n):(ml.pad=n,ml.soft=o?0:null,ml.mode=o?3:0,Sc(e,t,wp))}function ce(e,t){return e??t}function bp(e,t,n){for(t=ce(t,0),n=ce(n,e.length-1);t<=n;){if(e[t]!=null)return!0;t++}return!1}function Sc(e,t,n){let o=n.min,l=n.max,r=ce(o.pad,0),s=ce(l.pad,0),a=ce(o.hard,-ve),u=ce(l.hard,ve),d=ce(o.soft,ve),h=ce(l.soft,-ve),$=ce(o.mode,0),_=ce(l.mode,0),g=t-e,b=vn(g),C=_t(je(e),je(t)),k=vn(C),A=je(k-b);(g<1e-24||A>10)&&(g=0,(e==0||t==0)&&(g=1e-24,$==2&&d!=ve&&(r=0),_==2&&h!=-ve&&(s=0)));let y=g||C||1e3,P=vn(y),x=Oo(10,Lt(P)),Q=y*(g==0?e==0?.1:1:r),I=we(nu(e-Q,x/10),24),ee=e>=d&&($==1||$==3&&I<=d||$==2&&I>=d)?d:ve,G=_t(a,I<ee&&e>=ee?ee:en(ee,I)),ne=y*(g==0?t==0?.1:1:s),W=we(gr(t+ne,x/10),24),M=t<=h&&(_==1||_==3&&W>=h||_==2&&W<=h)?h:-ve,q=en(u,W>M&&t<=M?M:_t(M,W));return G==q&&G==0&&(q=100),[G,q]}var yp=new Intl.NumberFormat(Fo?$p.language:"en-US"),Xs=e=>yp.format(e),Dt=Math,fr=Dt.PI,je=Dt.abs,Lt=Dt.floor,ze=Dt.round,Wt=Dt.ceil,en=Dt.min,_t=Dt.max,Oo=Dt.pow,xc=Dt.sign,vn=Dt.log10,Zc=Dt.log2,Sp=(e,t=1)=>Dt.sinh(e)*t,Ns=(e,t=1)=>Dt.asinh(e/t),ve=1/0;function kc(e){return(vn((e^e>>31)-(e>>31))|0)+1}function Vs(e,t,n){return en(_t(e,t),n)}function Xc(e){return typeof e=="function"}function re(e){return Xc(e)?e:()=>e}var xp=()=>{},eu=e=>e,tu=(e,t)=>t,kp=e=>null,Tc=e=>!0,Cc=(e,t)=>e==t,Tp=/\.\d*?(?=9{6,}|0{6,})/gm,io=e=>{if(lu(e)||Ln.has(e))return e;let t=`${e}`,n=t.match(Tp);if(n==null)return e;let o=n[0].length-1;if(t.indexOf("e-")!=-1){let[l,r]=t.split("e");return+`${io(l)}e${r}`}return we(e,o)};function oo(e,t){return io(we(io(e/t))*t)}function gr(e,t){return io(Wt(io(e/t))*t)}function nu(e,t){return io(Lt(io(e/t))*t)}function we(e,t=0){if(lu(e))return e;let n=10**t,o=e*n*(1+Number.EPSILON);return ze(o)/n}var Ln=new Map;function ou(e){return((""+e).split(".")[1]||"").length}function $l(e,t,n,o){let l=[],r=o.map(ou);for(let s=t;s<n;s++){let a=je(s),u=we(Oo(e,s),a);for(let d=0;d<o.length;d++){let h=e==10?+`${o[d]}e${s}`:o[d]*u,$=(s>=0?0:a)+(s>=r[d]?0:r[d]),_=e==10?h:we(h,$);l.push(_),Ln.set(_,$)}}return l}var hl={},ei=[],Ro=[null,null],Pn=Array.isArray,lu=Number.isInteger,Cp=e=>e===void 0;function Ec(e){return typeof e=="string"}function _r(e){let t=!1;if(e!=null){let n=e.constructor;t=n==null||n==Object}return t}function Ep(e){return e!=null&&typeof e=="object"}var Mp=Object.getPrototypeOf(Uint8Array),ru="__proto__";function Io(e,t=_r){let n;if(Pn(e)){let o=e.find(l=>l!=null);if(Pn(o)||t(o)){n=Array(e.length);for(let l=0;l<e.length;l++)n[l]=Io(e[l],t)}else n=e.slice()}else if(e instanceof Mp)n=e.slice();else if(t(e)){n={};for(let o in e)o!=ru&&(n[o]=Io(e[o],t))}else n=e;return n}function Fe(e){let t=arguments;for(let n=1;n<t.length;n++){let o=t[n];for(let l in o)l!=ru&&(_r(e[l])?Fe(e[l],Io(o[l])):e[l]=Io(o[l]))}return e}var Ap=0,Pp=1,Lp=2;function Dp(e,t,n){for(let o=0,l,r=-1;o<t.length;o++){let s=t[o];if(s>r){for(l=s-1;l>=0&&e[l]==null;)e[l--]=null;for(l=s+1;l<n&&e[l]==null;)e[r=l++]=null}}}function Np(e,t){if(Ip(e)){let s=e[0].slice();for(let a=1;a<e.length;a++)s.push(...e[a].slice(1));return Hp(s[0])||(s=Rp(s)),s}let n=new Set;for(let s=0;s<e.length;s++){let u=e[s][0],d=u.length;for(let h=0;h<d;h++)n.add(u[h])}let o=[Array.from(n).sort((s,a)=>s-a)],l=o[0].length,r=new Map;for(let s=0;s<l;s++)r.set(o[0][s],s);for(let s=0;s<e.length;s++){let a=e[s],u=a[0];for(let d=1;d<a.length;d++){let h=a[d],$=Array(l).fill(void 0),_=t?t[s][d]:Pp,g=[];for(let b=0;b<h.length;b++){let C=h[b],k=r.get(u[b]);C===null?_!=Ap&&($[k]=C,_==Lp&&g.push(k)):$[k]=C}Dp($,g,l),o.push($)}}return o}var Op=typeof queueMicrotask>"u"?e=>Promise.resolve().then(e):queueMicrotask;function Rp(e){let t=e[0],n=t.length,o=Array(n);for(let r=0;r<o.length;r++)o[r]=r;o.sort((r,s)=>t[r]-t[s]);let l=[];for(let r=0;r<e.length;r++){let s=e[r],a=Array(n);for(let u=0;u<n;u++)a[u]=s[o[u]];l.push(a)}return l}function Ip(e){let t=e[0][0],n=t.length;for(let o=1;o<e.length;o++){let l=e[o][0];if(l.length!=n)return!1;if(l!=t){for(let r=0;r<n;r++)if(l[r]!=t[r])return!1}}return!0}function Hp(e,t=100){let n=e.length;if(n<=1)return!0;let o=0,l=n-1;for(;o<=l&&e[o]==null;)o++;for(;l>=o&&e[l]==null;)l--;if(l<=o)return!0;let r=_t(1,Lt((l-o+1)/t));for(let s=e[o],a=o+r;a<=l;a+=r){let u=e[a];if(u!=null){if(u<=s)return!1;s=u}}return!0}var su=["January","February","March","April","May","June","July","August","September","October","November","December"],iu=["Sunday","Monday","Tuesday","Wednesday","Thursday","Friday","Saturday"];function au(e){return e.slice(0,3)}var Fp=iu.map(au),Bp=su.map(au),Up={MMMM:su,MMM:Bp,WWWW:iu,WWW:Fp};function ul(e){return(e<10?"0":"")+e}function Vp(e){return(e<10?"00":e<100?"0":"")+e}var zp={YYYY:e=>e.getFullYear(),YY:e=>(e.getFullYear()+"").slice(2),MMMM:(e,t)=>t.MMMM[e.getMonth()],MMM:(e,t)=>t.MMM[e.getMonth()],MM:e=>ul(e.getMonth()+1),M:e=>e.getMonth()+1,DD:e=>ul(e.getDate()),D:e=>e.getDate(),WWWW:(e,t)=>t.WWWW[e.getDay()],WWW:(e,t)=>t.WWW[e.getDay()],HH:e=>ul(e.getHours()),H:e=>e.getHours(),h:e=>{let t=e.getHours();return t==0?12:t>12?t-12:t},AA:e=>e.getHours()>=12?"PM":"AM",aa:e=>e.getHours()>=12?"pm":"am",a:e=>e.getHours()>=12?"p":"a",mm:e=>ul(e.getMinutes()),m:e=>e.getMinutes(),ss:e=>ul(e.getSeconds()),s:e=>e.getSeconds(),fff:e=>Vp(e.getMilliseconds())};function ti(e,t){t=t||Up;let n=[],o=/\{([a-z]+)\}|[^{]+/gi,l;for(;l=o.exec(e);)n.push(l[0][0]=="{"?zp[l[1]]:l[0]);return r=>{let s="";for(let a=0;a<n.length;a++)s+=typeof n[a]=="string"?n[a]:n[a](r,t);return s}}var jp=new Intl.DateTimeFormat().resolvedOptions().timeZone;function Wp(e,t){let n;return t=="UTC"||t=="Etc/UTC"?n=new Date(+e+e.getTimezoneOffset()*6e4):t==jp?n=e:(n=new Date(e.toLocaleString("en-US",{timeZone:t})),n.setMilliseconds(e.getMilliseconds())),n}var cu=e=>e%1==0,mr=[1,2,2.5,5],Gp=$l(10,-32,0,mr),uu=$l(10,0,32,mr),qp=uu.filter(cu),lo=Gp.concat(uu),ni=`
`,fu="{YYYY}",Mc=ni+fu,du="{M}/{D}",pl=ni+du,cr=pl+"/{YY}",pu="{aa}",Yp="{h}:{mm}",Do=Yp+pu,Ac=ni+Do,Pc=":{ss}",pe=null;function mu(e){let t=e*1e3,n=t*60,o=n*60,l=o*24,r=l*30,s=l*365,u=(e==1?$l(10,0,3,mr).filter(cu):$l(10,-3,0,mr)).concat([t,t*5,t*10,t*15,t*30,n,n*5,n*10,n*15,n*30,o,o*2,o*3,o*4,o*6,o*8,o*12,l,l*2,l*3,l*4,l*5,l*6,l*7,l*8,l*9,l*10,l*15,r,r*2,r*3,r*4,r*6,s,s*2,s*5,s*10,s*25,s*50,s*100]),d=[[s,fu,pe,pe,pe,pe,pe,pe,1],[l*28,"{MMM}",Mc,pe,pe,pe,pe,pe,1],[l,du,Mc,pe,pe,pe,pe,pe,1],[o,"{h}"+pu,cr,pe,pl,pe,pe,pe,1],[n,Do,cr,pe,pl,pe,pe,pe,1],[t,Pc,cr+" "+Do,pe,pl+" "+Do,pe,Ac,pe,1],[e,Pc+".{fff}",cr+" "+Do,pe,pl+" "+Do,pe,Ac,pe,1]];function h($){return(_,g,b,C,k,A)=>{let y=[],P=k>=s,x=k>=r&&k<s,Q=$(b),I=we(Q*e,3),ee=Os(Q.getFullYear(),P?0:Q.getMonth(),x||P?1:Q.getDate()),G=we(ee*e,3);if(x||P){let ne=x?k/r:0,W=P?k/s:0,M=I==G?I:we(Os(ee.getFullYear()+W,ee.getMonth()+ne,1)*e,3),q=new Date(ze(M/e)),N=q.getFullYear(),K=q.getMonth();for(let z=0;M<=C;z++){let se=Os(N+W*z,K+ne*z,1),V=se-$(we(se*e,3));M=we((+se+V)*e,3),M<=C&&y.push(M)}}else{let ne=k>=l?l:k,W=Lt(b)-Lt(I),M=G+W+gr(I-G,ne);y.push(M);let q=$(M),N=q.getHours()+q.getMinutes()/n+q.getSeconds()/o,K=k/o,z=_.axes[g]._space,se=A/z;for(;M=we(M+k,e==1?0:3),!(M>C);)if(K>1){let V=Lt(we(N+K,6))%24,ie=$(M).getHours()-V;ie>1&&(ie=-1),M-=ie*o,N=(N+K)%24;let $e=y[y.length-1];we((M-$e)/k,3)*se>=.7&&y.push(M)}else y.push(M)}return y}}return[u,d,h]}var[Kp,Jp,Qp]=mu(1),[Zp,Xp,em]=mu(.001);$l(2,-53,53,[1]);function Lc(e,t){return e.map(n=>n.map((o,l)=>l==0||l==8||o==null?o:t(l==1||n[8]==0?o:n[1]+o)))}function Dc(e,t){return(n,o,l,r,s)=>{let a=t.find(b=>s>=b[0])||t[t.length-1],u,d,h,$,_,g;return o.map(b=>{let C=e(b),k=C.getFullYear(),A=C.getMonth(),y=C.getDate(),P=C.getHours(),x=C.getMinutes(),Q=C.getSeconds(),I=k!=u&&a[2]||A!=d&&a[3]||y!=h&&a[4]||P!=$&&a[5]||x!=_&&a[6]||Q!=g&&a[7]||a[1];return u=k,d=A,h=y,$=P,_=x,g=Q,I(C)})}}function tm(e,t){let n=ti(t);return(o,l,r,s,a)=>l.map(u=>n(e(u)))}function Os(e,t,n){return new Date(e,t,n)}function Nc(e,t){return t(e)}var nm="{YYYY}-{MM}-{DD} {h}:{mm}{aa}";function Oc(e,t){return(n,o,l,r)=>r==null?Ks:t(e(o))}function om(e,t){let n=e.series[t];return n.width?n.stroke(e,t):n.points.width?n.points.stroke(e,t):null}function lm(e,t){return e.series[t].fill(e,t)}var rm={show:!0,live:!0,isolate:!1,mount:xp,markers:{show:!0,width:2,stroke:om,fill:lm,dash:"solid"},idx:null,idxs:null,values:[]};function sm(e,t){let n=e.cursor.points,o=jt(),l=n.size(e,t);Te(o,fl,l),Te(o,dl,l);let r=l/-2;Te(o,"marginLeft",r),Te(o,"marginTop",r);let s=n.width(e,t,l);return s&&Te(o,"borderWidth",s),o}function im(e,t){let n=e.series[t].points;return n._fill||n._stroke}function am(e,t){let n=e.series[t].points;return n._stroke||n._fill}function cm(e,t){return e.series[t].points.size}var Rs=[0,0];function um(e,t,n){return Rs[0]=t,Rs[1]=n,Rs}function ur(e,t,n,o=!0){return l=>{l.button==0&&(!o||l.target==t)&&n(l)}}function Is(e,t,n,o=!0){return l=>{(!o||l.target==t)&&n(l)}}var fm={show:!0,x:!0,y:!0,lock:!1,move:um,points:{one:!1,show:sm,size:cm,width:0,stroke:am,fill:im},bind:{mousedown:ur,mouseup:ur,click:ur,dblclick:ur,mousemove:Is,mouseleave:Is,mouseenter:Is},drag:{setScale:!0,x:!0,y:!1,dist:0,uni:null,click:(e,t)=>{t.stopPropagation(),t.stopImmediatePropagation()},_x:!1,_y:!1},focus:{dist:(e,t,n,o,l)=>o-l,prox:-1,bias:0},hover:{skip:[void 0],prox:null,bias:0},left:-10,top:-10,idx:null,dataIdx:null,idxs:null,event:null},hu={show:!0,stroke:"rgba(0,0,0,0.07)",width:2},oi=Fe({},hu,{filter:tu}),$u=Fe({},oi,{size:10}),gu=Fe({},hu,{show:!1}),li='12px system-ui, -apple-system, "Segoe UI", Roboto, "Helvetica Neue", Arial, "Noto Sans", sans-serif, "Apple Color Emoji", "Segoe UI Emoji", "Segoe UI Symbol", "Noto Color Emoji"',_u="bold "+li,vu=1.5,Rc={show:!0,scale:"x",stroke:Ys,space:50,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:_u,side:2,grid:oi,ticks:$u,border:gu,font:li,lineGap:vu,rotate:0},dm="Value",pm="Time",Ic={show:!0,scale:"x",auto:!1,sorted:1,min:ve,max:-ve,idxs:[]};function mm(e,t,n,o,l){return t.map(r=>r==null?"":Xs(r))}function hm(e,t,n,o,l,r,s){let a=[],u=Ln.get(l)||0;n=s?n:we(gr(n,l),u);for(let d=n;d<=o;d=we(d+l,u))a.push(Object.is(d,-0)?0:d);return a}function zs(e,t,n,o,l,r,s){let a=[],u=e.scales[e.axes[t].scale].log,d=u==10?vn:Zc,h=Lt(d(n));l=Oo(u,h),u==10&&(l=lo[Xt(l,lo)]);let $=n,_=l*u;u==10&&(_=lo[Xt(_,lo)]);do a.push($),$=$+l,u==10&&!Ln.has($)&&($=we($,Ln.get(l))),$>=_&&(l=$,_=l*u,u==10&&(_=lo[Xt(_,lo)]));while($<=o);return a}function $m(e,t,n,o,l,r,s){let u=e.scales[e.axes[t].scale].asinh,d=o>u?zs(e,t,_t(u,n),o,l):[u],h=o>=0&&n<=0?[0]:[];return(n<-u?zs(e,t,_t(u,-o),-n,l):[u]).reverse().map(_=>-_).concat(h,d)}var wu=/./,gm=/[12357]/,_m=/[125]/,Hc=/1/,js=(e,t,n,o)=>e.map((l,r)=>t==4&&l==0||r%o==0&&n.test(l.toExponential()[l<0?1:0])?l:null);function vm(e,t,n,o,l){let r=e.axes[n],s=r.scale,a=e.scales[s],u=e.valToPos,d=r._space,h=u(10,s),$=u(9,s)-h>=d?wu:u(7,s)-h>=d?gm:u(5,s)-h>=d?_m:Hc;if($==Hc){let _=je(u(1,s)-h);if(_<d)return js(t.slice().reverse(),a.distr,$,Wt(d/_)).reverse()}return js(t,a.distr,$,1)}function wm(e,t,n,o,l){let r=e.axes[n],s=r.scale,a=r._space,u=e.valToPos,d=je(u(1,s)-u(2,s));return d<a?js(t.slice().reverse(),3,wu,Wt(a/d)).reverse():t}function bm(e,t,n,o){return o==null?Ks:t==null?"":Xs(t)}var Fc={show:!0,scale:"y",stroke:Ys,space:30,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:_u,side:3,grid:oi,ticks:$u,border:gu,font:li,lineGap:vu,rotate:0};function ym(e,t){let n=3+(e||1)*2;return we(n*t,3)}function Sm(e,t){let{scale:n,idxs:o}=e.series[0],l=e._data[0],r=e.valToPos(l[o[0]],n,!0),s=e.valToPos(l[o[1]],n,!0),a=je(s-r),u=e.series[t],d=a/(u.points.space*fe);return o[1]-o[0]<=d}var Bc={scale:null,auto:!0,sorted:0,min:ve,max:-ve},bu=(e,t,n,o,l)=>l,Uc={show:!0,auto:!0,sorted:0,gaps:bu,alpha:1,facets:[Fe({},Bc,{scale:"x"}),Fe({},Bc,{scale:"y"})]},Vc={scale:"y",auto:!0,sorted:0,show:!0,spanGaps:!1,gaps:bu,alpha:1,points:{show:Sm,filter:null},values:null,min:ve,max:-ve,idxs:[],path:null,clip:null};function xm(e,t,n,o,l){return n/10}var yu={time:!0,auto:!0,distr:1,log:10,asinh:1,min:null,max:null,dir:1,ori:0},km=Fe({},yu,{time:!1,ori:1}),zc={};function Su(e,t){let n=zc[e];return n||(n={key:e,plots:[],sub(o){n.plots.push(o)},unsub(o){n.plots=n.plots.filter(l=>l!=o)},pub(o,l,r,s,a,u,d){for(let h=0;h<n.plots.length;h++)n.plots[h]!=l&&n.plots[h].pub(o,l,r,s,a,u,d)}},e!=null&&(zc[e]=n)),n}var Ho=1,Ws=2;function ao(e,t,n){let o=e.mode,l=e.series[t],r=o==2?e._data[t]:e._data,s=e.scales,a=e.bbox,u=r[0],d=o==2?r[1]:r[t],h=o==2?s[l.facets[0].scale]:s[e.series[0].scale],$=o==2?s[l.facets[1].scale]:s[l.scale],_=a.left,g=a.top,b=a.width,C=a.height,k=e.valToPosH,A=e.valToPosV;return h.ori==0?n(l,u,d,h,$,k,A,_,g,b,C,wr,Bo,yr,ku,Cu):n(l,u,d,h,$,A,k,g,_,C,b,br,Uo,ii,Tu,Eu)}function ri(e,t){let n=0,o=0,l=ce(e.bands,ei);for(let r=0;r<l.length;r++){let s=l[r];s.series[0]==t?n=s.dir:s.series[1]==t&&(s.dir==1?o|=1:o|=2)}return[n,o==1?-1:o==2?1:o==3?2:0]}function Tm(e,t,n,o,l){let r=e.mode,s=e.series[t],a=r==2?s.facets[1].scale:s.scale,u=e.scales[a];return l==-1?u.min:l==1?u.max:u.distr==3?u.dir==1?u.min:u.max:0}function wn(e,t,n,o,l,r){return ao(e,t,(s,a,u,d,h,$,_,g,b,C,k)=>{let A=s.pxRound,y=d.dir*(d.ori==0?1:-1),P=d.ori==0?Bo:Uo,x,Q;y==1?(x=n,Q=o):(x=o,Q=n);let I=A($(a[x],d,C,g)),ee=A(_(u[x],h,k,b)),G=A($(a[Q],d,C,g)),ne=A(_(r==1?h.max:h.min,h,k,b)),W=new Path2D(l);return P(W,G,ne),P(W,I,ne),P(W,I,ee),W})}function vr(e,t,n,o,l,r){let s=null;if(e.length>0){s=new Path2D;let a=t==0?yr:ii,u=n;for(let $=0;$<e.length;$++){let _=e[$];if(_[1]>_[0]){let g=_[0]-u;g>0&&a(s,u,o,g,o+r),u=_[1]}}let d=n+l-u,h=10;d>0&&a(s,u,o-h/2,d,o+r+h)}return s}function Cm(e,t,n){let o=e[e.length-1];o&&o[0]==t?o[1]=n:e.push([t,n])}function si(e,t,n,o,l,r,s){let a=[],u=e.length;for(let d=l==1?n:o;d>=n&&d<=o;d+=l)if(t[d]===null){let $=d,_=d;if(l==1)for(;++d<=o&&t[d]===null;)_=d;else for(;--d>=n&&t[d]===null;)_=d;let g=r(e[$]),b=_==$?g:r(e[_]),C=$-l;g=s<=0&&C>=0&&C<u?r(e[C]):g;let A=_+l;b=s>=0&&A>=0&&A<u?r(e[A]):b,b>=g&&a.push([g,b])}return a}function jc(e){return e==0?eu:e==1?ze:t=>oo(t,e)}function xu(e){let t=e==0?wr:br,n=e==0?(l,r,s,a,u,d)=>{l.arcTo(r,s,a,u,d)}:(l,r,s,a,u,d)=>{l.arcTo(s,r,u,a,d)},o=e==0?(l,r,s,a,u)=>{l.rect(r,s,a,u)}:(l,r,s,a,u)=>{l.rect(s,r,u,a)};return(l,r,s,a,u,d=0,h=0)=>{d==0&&h==0?o(l,r,s,a,u):(d=en(d,a/2,u/2),h=en(h,a/2,u/2),t(l,r+d,s),n(l,r+a,s,r+a,s+u,d),n(l,r+a,s+u,r,s+u,h),n(l,r,s+u,r,s,h),n(l,r,s,r+a,s,d),l.closePath())}}var wr=(e,t,n)=>{e.moveTo(t,n)},br=(e,t,n)=>{e.moveTo(n,t)},Bo=(e,t,n)=>{e.lineTo(t,n)},Uo=(e,t,n)=>{e.lineTo(n,t)},yr=xu(0),ii=xu(1),ku=(e,t,n,o,l,r)=>{e.arc(t,n,o,l,r)},Tu=(e,t,n,o,l,r)=>{e.arc(n,t,o,l,r)},Cu=(e,t,n,o,l,r,s)=>{e.bezierCurveTo(t,n,o,l,r,s)},Eu=(e,t,n,o,l,r,s)=>{e.bezierCurveTo(n,t,l,o,s,r)};function Mu(e){return(t,n,o,l,r)=>ao(t,n,(s,a,u,d,h,$,_,g,b,C,k)=>{let{pxRound:A,points:y}=s,P,x;d.ori==0?(P=wr,x=ku):(P=br,x=Tu);let Q=we(y.width*fe,3),I=(y.size-y.width)/2*fe,ee=we(I*2,3),G=new Path2D,ne=new Path2D,{left:W,top:M,width:q,height:N}=t.bbox;yr(ne,W-ee,M-ee,q+ee*2,N+ee*2);let K=z=>{if(u[z]!=null){let se=A($(a[z],d,C,g)),V=A(_(u[z],h,k,b));P(G,se+I,V),x(G,se,V,I,0,fr*2)}};if(r)r.forEach(K);else for(let z=o;z<=l;z++)K(z);return{stroke:Q>0?G:null,fill:G,clip:ne,flags:Ho|Ws}})}function Au(e){return(t,n,o,l,r,s)=>{o!=l&&(r!=o&&s!=o&&e(t,n,o),r!=l&&s!=l&&e(t,n,l),e(t,n,s))}}var Em=Au(Bo),Mm=Au(Uo);function Pu(e){let t=ce(e?.alignGaps,0);return(n,o,l,r)=>ao(n,o,(s,a,u,d,h,$,_,g,b,C,k)=>{[l,r]=hr(u,l,r);let A=s.pxRound,y=N=>A($(N,d,C,g)),P=N=>A(_(N,h,k,b)),x,Q;d.ori==0?(x=Bo,Q=Em):(x=Uo,Q=Mm);let I=d.dir*(d.ori==0?1:-1),ee={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:Ho},G=ee.stroke,ne=!1;if(r-l>=C*4){let N=B=>n.posToVal(B,d.key,!0),K=null,z=null,se,V,vt,Ce=y(a[I==1?l:r]),ie=y(a[l]),$e=y(a[r]),oe=N(I==1?ie+1:$e-1);for(let B=I==1?l:r;B>=l&&B<=r;B+=I){let Be=a[B],Ee=(I==1?Be<oe:Be>oe)?Ce:y(Be),de=u[B];Ee==Ce?de!=null?(V=de,K==null?(x(G,Ee,P(V)),se=K=z=V):V<K?K=V:V>z&&(z=V)):de===null&&(ne=!0):(K!=null&&Q(G,Ce,P(K),P(z),P(se),P(V)),de!=null?(V=de,x(G,Ee,P(V)),K=z=se=V):(K=z=null,de===null&&(ne=!0)),Ce=Ee,oe=N(Ce+I))}K!=null&&K!=z&&vt!=Ce&&Q(G,Ce,P(K),P(z),P(se),P(V))}else for(let N=I==1?l:r;N>=l&&N<=r;N+=I){let K=u[N];K===null?ne=!0:K!=null&&x(G,y(a[N]),P(K))}let[M,q]=ri(n,o);if(s.fill!=null||M!=0){let N=ee.fill=new Path2D(G),K=s.fillTo(n,o,s.min,s.max,M),z=P(K),se=y(a[l]),V=y(a[r]);I==-1&&([V,se]=[se,V]),x(N,V,z),x(N,se,z)}if(!s.spanGaps){let N=[];ne&&N.push(...si(a,u,l,r,I,y,t)),ee.gaps=N=s.gaps(n,o,l,r,N),ee.clip=vr(N,d.ori,g,b,C,k)}return q!=0&&(ee.band=q==2?[wn(n,o,l,r,G,-1),wn(n,o,l,r,G,1)]:wn(n,o,l,r,G,q)),ee})}function Am(e){let t=ce(e.align,1),n=ce(e.ascDesc,!1),o=ce(e.alignGaps,0),l=ce(e.extend,!1);return(r,s,a,u)=>ao(r,s,(d,h,$,_,g,b,C,k,A,y,P)=>{[a,u]=hr($,a,u);let x=d.pxRound,{left:Q,width:I}=r.bbox,ee=ie=>x(b(ie,_,y,k)),G=ie=>x(C(ie,g,P,A)),ne=_.ori==0?Bo:Uo,W={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:Ho},M=W.stroke,q=_.dir*(_.ori==0?1:-1),N=G($[q==1?a:u]),K=ee(h[q==1?a:u]),z=K,se=K;l&&t==-1&&(se=Q,ne(M,se,N)),ne(M,K,N);for(let ie=q==1?a:u;ie>=a&&ie<=u;ie+=q){let $e=$[ie];if($e==null)continue;let oe=ee(h[ie]),B=G($e);t==1?ne(M,oe,N):ne(M,z,B),ne(M,oe,B),N=B,z=oe}let V=z;l&&t==1&&(V=Q+I,ne(M,V,N));let[vt,Ce]=ri(r,s);if(d.fill!=null||vt!=0){let ie=W.fill=new Path2D(M),$e=d.fillTo(r,s,d.min,d.max,vt),oe=G($e);ne(ie,V,oe),ne(ie,se,oe)}if(!d.spanGaps){let ie=[];ie.push(...si(h,$,a,u,q,ee,o));let $e=d.width*fe/2,oe=n||t==1?$e:-$e,B=n||t==-1?-$e:$e;ie.forEach(Be=>{Be[0]+=oe,Be[1]+=B}),W.gaps=ie=d.gaps(r,s,a,u,ie),W.clip=vr(ie,_.ori,k,A,y,P)}return Ce!=0&&(W.band=Ce==2?[wn(r,s,a,u,M,-1),wn(r,s,a,u,M,1)]:wn(r,s,a,u,M,Ce)),W})}function Wc(e,t,n,o,l,r,s=ve){if(e.length>1){let a=null;for(let u=0,d=1/0;u<e.length;u++)if(t[u]!==void 0){if(a!=null){let h=je(e[u]-e[a]);h<d&&(d=h,s=je(n(e[u],o,l,r)-n(e[a],o,l,r)))}a=u}}return s}function Pm(e){e=e||hl;let t=ce(e.size,[.6,ve,1]),n=e.align||0,o=e.gap||0,l=e.radius;l=l==null?[0,0]:typeof l=="number"?[l,0]:l;let r=re(l),s=1-t[0],a=ce(t[1],ve),u=ce(t[2],1),d=ce(e.disp,hl),h=ce(e.each,g=>{}),{fill:$,stroke:_}=d;return(g,b,C,k)=>ao(g,b,(A,y,P,x,Q,I,ee,G,ne,W,M)=>{let q=A.pxRound,N=n,K=o*fe,z=a*fe,se=u*fe,V,vt;x.ori==0?[V,vt]=r(g,b):[vt,V]=r(g,b);let Ce=x.dir*(x.ori==0?1:-1),ie=x.ori==0?yr:ii,$e=x.ori==0?h:(R,be,Ue,po,Rn,nn,In)=>{h(R,be,Ue,Rn,po,In,nn)},oe=ce(g.bands,ei).find(R=>R.series[0]==b),B=oe!=null?oe.dir:0,Be=A.fillTo(g,b,A.min,A.max,B),ut=q(ee(Be,Q,M,ne)),Ee,de,Gt,kt=W,Ae=q(A.width*fe),tn=!1,mn=null,Nt=null,bn=null,co=null;$!=null&&(Ae==0||_!=null)&&(tn=!0,mn=$.values(g,b,C,k),Nt=new Map,new Set(mn).forEach(R=>{R!=null&&Nt.set(R,new Path2D)}),Ae>0&&(bn=_.values(g,b,C,k),co=new Map,new Set(bn).forEach(R=>{R!=null&&co.set(R,new Path2D)})));let{x0:uo,size:zo}=d;if(uo!=null&&zo!=null){N=1,y=uo.values(g,b,C,k),uo.unit==2&&(y=y.map(Ue=>g.posToVal(G+Ue*W,x.key,!0)));let R=zo.values(g,b,C,k);zo.unit==2?de=R[0]*W:de=I(R[0],x,W,G)-I(0,x,W,G),kt=Wc(y,P,I,x,W,G,kt),Gt=kt-de+K}else kt=Wc(y,P,I,x,W,G,kt),Gt=kt*s+K,de=kt-Gt;Gt<1&&(Gt=0),Ae>=de/2&&(Ae=0),Gt<5&&(q=eu);let gl=Gt>0,Nn=kt-Gt-(gl?Ae:0);de=q(Vs(Nn,se,z)),Ee=(N==0?de/2:N==Ce?0:de)-N*Ce*((N==0?K/2:0)+(gl?Ae/2:0));let ft={stroke:null,fill:null,clip:null,band:null,gaps:null,flags:0},fo=tn?null:new Path2D,hn=null;if(oe!=null)hn=g.data[oe.series[1]];else{let{y0:R,y1:be}=d;R!=null&&be!=null&&(P=be.values(g,b,C,k),hn=R.values(g,b,C,k))}let On=V*de,te=vt*de;for(let R=Ce==1?C:k;R>=C&&R<=k;R+=Ce){let be=P[R];if(be==null)continue;if(hn!=null){let wt=hn[R]??0;if(be-wt==0)continue;ut=ee(wt,Q,M,ne)}let Ue=x.distr!=2||d!=null?y[R]:R,po=I(Ue,x,W,G),Rn=ee(ce(be,Be),Q,M,ne),nn=q(po-Ee),In=q(_t(Rn,ut)),Tt=q(en(Rn,ut)),Ot=In-Tt;if(be!=null){let wt=be<0?te:On,qt=be<0?On:te;tn?(Ae>0&&bn[R]!=null&&ie(co.get(bn[R]),nn,Tt+Lt(Ae/2),de,_t(0,Ot-Ae),wt,qt),mn[R]!=null&&ie(Nt.get(mn[R]),nn,Tt+Lt(Ae/2),de,_t(0,Ot-Ae),wt,qt)):ie(fo,nn,Tt+Lt(Ae/2),de,_t(0,Ot-Ae),wt,qt),$e(g,b,R,nn-Ae/2,Tt,de+Ae,Ot)}}return Ae>0?ft.stroke=tn?co:fo:tn||(ft._fill=A.width==0?A._fill:A._stroke??A._fill,ft.width=0),ft.fill=tn?Nt:fo,ft})}function Lm(e,t){let n=ce(t?.alignGaps,0);return(o,l,r,s)=>ao(o,l,(a,u,d,h,$,_,g,b,C,k,A)=>{[r,s]=hr(d,r,s);let y=a.pxRound,P=V=>y(_(V,h,k,b)),x=V=>y(g(V,$,A,C)),Q,I,ee;h.ori==0?(Q=wr,ee=Bo,I=Cu):(Q=br,ee=Uo,I=Eu);let G=h.dir*(h.ori==0?1:-1),ne=P(u[G==1?r:s]),W=ne,M=[],q=[];for(let V=G==1?r:s;V>=r&&V<=s;V+=G)if(d[V]!=null){let Ce=u[V],ie=P(Ce);M.push(W=ie),q.push(x(d[V]))}let N={stroke:e(M,q,Q,ee,I,y),fill:null,clip:null,band:null,gaps:null,flags:Ho},K=N.stroke,[z,se]=ri(o,l);if(a.fill!=null||z!=0){let V=N.fill=new Path2D(K),vt=a.fillTo(o,l,a.min,a.max,z),Ce=x(vt);ee(V,W,Ce),ee(V,ne,Ce)}if(!a.spanGaps){let V=[];V.push(...si(u,d,r,s,G,P,n)),N.gaps=V=a.gaps(o,l,r,s,V),N.clip=vr(V,h.ori,b,C,k,A)}return se!=0&&(N.band=se==2?[wn(o,l,r,s,K,-1),wn(o,l,r,s,K,1)]:wn(o,l,r,s,K,se)),N})}function Dm(e){return Lm(Nm,e)}function Nm(e,t,n,o,l,r){let s=e.length;if(s<2)return null;let a=new Path2D;if(n(a,e[0],t[0]),s==2)o(a,e[1],t[1]);else{let u=Array(s),d=Array(s-1),h=Array(s-1),$=Array(s-1);for(let _=0;_<s-1;_++)h[_]=t[_+1]-t[_],$[_]=e[_+1]-e[_],d[_]=h[_]/$[_];u[0]=d[0];for(let _=1;_<s-1;_++)d[_]===0||d[_-1]===0||d[_-1]>0!=d[_]>0?u[_]=0:(u[_]=3*($[_-1]+$[_])/((2*$[_]+$[_-1])/d[_-1]+($[_]+2*$[_-1])/d[_]),isFinite(u[_])||(u[_]=0));u[s-1]=d[s-2];for(let _=0;_<s-1;_++)l(a,e[_]+$[_]/3,t[_]+u[_]*$[_]/3,e[_+1]-$[_]/3,t[_+1]-u[_+1]*$[_]/3,e[_+1],t[_+1])}return a}var Gs=new Set;function Gc(){for(let e of Gs)e.syncRect(!0)}Fo&&(so(mp,No,Gc),so(hp,No,Gc,!0),so(dr,No,()=>{We.pxRatio=fe}));var Om=Pu(),Rm=Mu();function qc(e,t,n,o){return(o?[e[0],e[1]].concat(e.slice(2)):[e[0]].concat(e.slice(1))).map((r,s)=>qs(r,s,t,n))}function Im(e,t){return e.map((n,o)=>o==0?{}:Fe({},t,n))}function qs(e,t,n,o){return Fe({},t==0?n:o,e)}function Lu(e,t,n){return t==null?Ro:[t,n]}var Hm=Lu;function Fm(e,t,n){return t==null?Ro:pr(t,n,Zs,!0)}function Du(e,t,n,o){return t==null?Ro:$r(t,n,e.scales[o].log,!1)}var Bm=Du;function Nu(e,t,n,o){return t==null?Ro:Qs(t,n,e.scales[o].log,!1)}var Um=Nu;function Vm(e,t,n,o,l){let r=_t(kc(e),kc(t)),s=t-e,a=Xt(l/o*s,n);do{let u=n[a],d=o*u/s;if(d>=l&&r+(u<5?Ln.get(u):0)<=17)return[u,d]}while(++a<n.length);return[0,0]}function Yc(e){let t,n;return e=e.replace(/(\d+)px/,(o,l)=>(t=ze((n=+l)*fe))+"px"),[e,t,n]}function zm(e){e.show&&[e.font,e.labelFont].forEach(t=>{let n=we(t[2]*fe,1);t[0]=t[0].replace(/[0-9.]+px/,n+"px"),t[1]=n})}function We(e,t,n){let o={mode:ce(e.mode,1)},l=o.mode;function r(i,f,p,m){let v=f.valToPct(i);return m+p*(f.dir==-1?1-v:v)}function s(i,f,p,m){let v=f.valToPct(i);return m+p*(f.dir==-1?v:1-v)}function a(i,f,p,m){return f.ori==0?r(i,f,p,m):s(i,f,p,m)}o.valToPosH=r,o.valToPosV=s;let u=!1;o.status=0;let d=o.root=jt(Jd);if(e.id!=null&&(d.id=e.id),Pt(d,e.class),e.title){let i=jt(Xd,d);i.textContent=e.title}let h=Zt("canvas"),$=o.ctx=h.getContext("2d"),_=jt(ep,d);so("click",_,i=>{i.target===b&&(Se!=xo||Me!=ko)&&tt.click(o,i)},!0);let g=o.under=jt(tp,_);_.appendChild(h);let b=o.over=jt(np,_);e=Io(e);let C=+ce(e.pxAlign,1),k=jc(C);(e.plugins||[]).forEach(i=>{i.opts&&(e=i.opts(o,e)||e)});let A=e.ms||.001,y=o.series=l==1?qc(e.series||[],Ic,Vc,!1):Im(e.series||[null],Uc),P=o.axes=qc(e.axes||[],Rc,Fc,!0),x=o.scales={},Q=o.bands=e.bands||[];Q.forEach(i=>{i.fill=re(i.fill||null),i.dir=ce(i.dir,-1)});let I=l==2?y[1].facets[0].scale:y[0].scale,ee={axes:pf,series:af},G=(e.drawOrder||["axes","series"]).map(i=>ee[i]);function ne(i){let f=i.distr==3?p=>vn(p>0?p:i.clamp(o,p,i.min,i.max,i.key)):i.distr==4?p=>Ns(p,i.asinh):i.distr==100?p=>i.fwd(p):p=>p;return p=>{let m=f(p),{_min:v,_max:w}=i,S=w-v;return(m-v)/S}}function W(i){let f=x[i];if(f==null){let p=(e.scales||hl)[i]||hl;if(p.from!=null){W(p.from);let m=Fe({},x[p.from],p,{key:i});m.valToPct=ne(m),x[i]=m}else{f=x[i]=Fe({},i==I?yu:km,p),f.key=i;let m=f.time,v=f.range,w=Pn(v);if((i!=I||l==2&&!m)&&(w&&(v[0]==null||v[1]==null)&&(v={min:v[0]==null?yc:{mode:1,hard:v[0],soft:v[0]},max:v[1]==null?yc:{mode:1,hard:v[1],soft:v[1]}},w=!1),!w&&_r(v))){let S=v;v=(T,E,D)=>E==null?Ro:pr(E,D,S)}f.range=re(v||(m?Hm:i==I?f.distr==3?Bm:f.distr==4?Um:Lu:f.distr==3?Du:f.distr==4?Nu:Fm)),f.auto=re(w?!1:f.auto),f.clamp=re(f.clamp||xm),f._min=f._max=null,f.valToPct=ne(f)}}}W("x"),W("y"),l==1&&y.forEach(i=>{W(i.scale)}),P.forEach(i=>{W(i.scale)});for(let i in e.scales)W(i);let M=x[I],q=M.distr,N,K;M.ori==0?(Pt(d,Qd),N=r,K=s):(Pt(d,Zd),N=s,K=r);let z={};for(let i in x){let f=x[i];(f.min!=null||f.max!=null)&&(z[i]={min:f.min,max:f.max},f.min=f.max=null)}let se=e.tzDate||(i=>new Date(ze(i/A))),V=e.fmtDate||ti,vt=A==1?Qp(se):em(se),Ce=Dc(se,Lc(A==1?Jp:Xp,V)),ie=Oc(se,Nc(nm,V)),$e=[],oe=o.legend=Fe({},rm,e.legend),B=o.cursor=Fe({},fm,{drag:{y:l==2}},e.cursor),Be=oe.show,ut=B.show,Ee=oe.markers;oe.idxs=$e,Ee.width=re(Ee.width),Ee.dash=re(Ee.dash),Ee.stroke=re(Ee.stroke),Ee.fill=re(Ee.fill);let de,Gt,kt,Ae=[],tn=[],mn,Nt=!1,bn={};if(oe.live){let i=y[1]?y[1].values:null;Nt=i!=null,mn=Nt?i(o,1,0):{_:0};for(let f in mn)bn[f]=Ks}if(Be)if(de=Zt("table",ap,d),kt=Zt("tbody",null,de),oe.mount(o,de),Nt){Gt=Zt("thead",null,de,kt);let i=Zt("tr",null,Gt);Zt("th",null,i);for(var co in mn)Zt("th",cc,i).textContent=co}else Pt(de,up),oe.live&&Pt(de,cp);let uo={show:!0},zo={show:!1};function gl(i,f){if(f==0&&(Nt||!oe.live||l==2))return Ro;let p=[],m=Zt("tr",fp,kt,kt.childNodes[f]);Pt(m,i.class),i.show||Pt(m,ro);let v=Zt("th",null,m);if(Ee.show){let T=jt(dp,v);if(f>0){let E=Ee.width(o,f);E&&(T.style.border=E+"px "+Ee.dash(o,f)+" "+Ee.stroke(o,f)),T.style.background=Ee.fill(o,f)}}let w=jt(cc,v);i.label instanceof HTMLElement?w.appendChild(i.label):w.textContent=i.label,f>0&&(Ee.show||(w.style.color=i.width>0?Ee.stroke(o,f):Ee.fill(o,f)),ft("click",v,T=>{if(B._lock)return;Fn(T);let E=y.indexOf(i);if((T.ctrlKey||T.metaKey)!=oe.isolate){let D=y.some((O,H)=>H>0&&H!=E&&O.show);y.forEach((O,H)=>{H>0&&ln(H,D?H==E?uo:zo:uo,!0,Oe.setSeries)})}else ln(E,{show:!i.show},!0,Oe.setSeries)},!1),ho&&ft(pc,v,T=>{B._lock||(Fn(T),ln(y.indexOf(i),Co,!0,Oe.setSeries))},!1));for(var S in mn){let T=Zt("td",pp,m);T.textContent="--",p.push(T)}return[m,p]}let Nn=new Map;function ft(i,f,p,m=!0){let v=Nn.get(f)||{},w=B.bind[i](o,f,p,m);w&&(so(i,f,v[i]=w),Nn.set(f,v))}function fo(i,f,p){let m=Nn.get(f)||{};for(let v in m)(i==null||v==i)&&(Us(v,f,m[v]),delete m[v]);i==null&&Nn.delete(f)}let hn=0,On=0,te=0,R=0,be=0,Ue=0,po=be,Rn=Ue,nn=te,In=R,Tt=0,Ot=0,wt=0,qt=0;o.bbox={};let Er=!1,_l=!1,mo=!1,Hn=!1,vl=!1,Rt=!1;function Mr(i,f,p){(p||i!=o.width||f!=o.height)&&hi(i,f),wo(!1),mo=!0,_l=!0,bo()}function hi(i,f){o.width=hn=te=i,o.height=On=R=f,be=Ue=0,ef(),tf();let p=o.bbox;Tt=p.left=oo(be*fe,.5),Ot=p.top=oo(Ue*fe,.5),wt=p.width=oo(te*fe,.5),qt=p.height=oo(R*fe,.5)}let Qu=3;function Zu(){let i=!1,f=0;for(;!i;){f++;let p=ff(f),m=df(f);i=f==Qu||p&&m,i||(hi(o.width,o.height),_l=!0)}}function Xu({width:i,height:f}){Mr(i,f)}o.setSize=Xu;function ef(){let i=!1,f=!1,p=!1,m=!1;P.forEach((v,w)=>{if(v.show&&v._show){let{side:S,_size:T}=v,E=S%2,D=v.label!=null?v.labelSize:0,O=T+D;O>0&&(E?(te-=O,S==3?(be+=O,m=!0):p=!0):(R-=O,S==0?(Ue+=O,i=!0):f=!0))}}),Bn[0]=i,Bn[1]=p,Bn[2]=f,Bn[3]=m,te-=yn[1]+yn[3],be+=yn[3],R-=yn[2]+yn[0],Ue+=yn[0]}function tf(){let i=be+te,f=Ue+R,p=be,m=Ue;function v(w,S){switch(w){case 1:return i+=S,i-S;case 2:return f+=S,f-S;case 3:return p-=S,p+S;case 0:return m-=S,m+S}}P.forEach((w,S)=>{if(w.show&&w._show){let T=w.side;w._pos=v(T,w._size),w.label!=null&&(w._lpos=v(T,w.labelSize))}})}if(B.dataIdx==null){let i=B.hover,f=i.skip=new Set(i.skip??[]);f.add(void 0);let p=i.prox=re(i.prox),m=i.bias??=0;B.dataIdx=(v,w,S,T)=>{if(w==0)return S;let E=S,D=p(v,w,S,T)??ve,O=D>=0&&D<ve,H=M.ori==0?te:R,J=B.left,ue=t[0],ae=t[w];if(f.has(ae[S])){E=null;let le=null,Y=null,U;if(m==0||m==-1)for(U=S;le==null&&U-- >0;)f.has(ae[U])||(le=U);if(m==0||m==1)for(U=S;Y==null&&U++<ae.length;)f.has(ae[U])||(Y=U);if(le!=null||Y!=null)if(O){let ke=le==null?-1/0:N(ue[le],M,H,0),De=Y==null?1/0:N(ue[Y],M,H,0),Qe=J-ke,ge=De-J;Qe<=ge?Qe<=D&&(E=le):ge<=D&&(E=Y)}else E=Y==null?le:le==null?Y:S-le<=Y-S?le:Y}else O&&je(J-N(ue[S],M,H,0))>D&&(E=null);return E}}let Fn=i=>{B.event=i};B.idxs=$e,B._lock=!1;let at=B.points;at.show=re(at.show),at.size=re(at.size),at.stroke=re(at.stroke),at.width=re(at.width),at.fill=re(at.fill);let on=o.focus=Fe({},e.focus||{alpha:.3},B.focus),ho=on.prox>=0,$o=ho&&at.one,It=[],go=[],_o=[];function $i(i,f){let p=at.show(o,f);if(p instanceof HTMLElement)return Pt(p,ip),Pt(p,i.class),pn(p,-10,-10,te,R),b.insertBefore(p,It[f]),p}function gi(i,f){if(l==1||f>0){let p=l==1&&x[i.scale].time,m=i.value;i.value=p?Ec(m)?Oc(se,Nc(m,V)):m||ie:m||bm,i.label=i.label||(p?pm:dm)}if($o||f>0){i.width=i.width==null?1:i.width,i.paths=i.paths||Om||kp,i.fillTo=re(i.fillTo||Tm),i.pxAlign=+ce(i.pxAlign,C),i.pxRound=jc(i.pxAlign),i.stroke=re(i.stroke||null),i.fill=re(i.fill||null),i._stroke=i._fill=i._paths=i._focus=null;let p=ym(_t(1,i.width),1),m=i.points=Fe({},{size:p,width:_t(1,p*.2),stroke:i.stroke,space:p*2,paths:Rm,_stroke:null,_fill:null},i.points);m.show=re(m.show),m.filter=re(m.filter),m.fill=re(m.fill),m.stroke=re(m.stroke),m.paths=re(m.paths),m.pxAlign=i.pxAlign}if(Be){let p=gl(i,f);Ae.splice(f,0,p[0]),tn.splice(f,0,p[1]),oe.values.push(null)}if(ut){$e.splice(f,0,null);let p=null;$o?f==0&&(p=$i(i,f)):f>0&&(p=$i(i,f)),It.splice(f,0,p),go.splice(f,0,0),_o.splice(f,0,0)}Je("addSeries",f)}function nf(i,f){f=f??y.length,i=l==1?qs(i,f,Ic,Vc):qs(i,f,{},Uc),y.splice(f,0,i),gi(y[f],f)}o.addSeries=nf;function of(i){if(y.splice(i,1),Be){oe.values.splice(i,1),tn.splice(i,1);let f=Ae.splice(i,1)[0];fo(null,f.firstChild),f.remove()}ut&&($e.splice(i,1),It.splice(i,1)[0].remove(),go.splice(i,1),_o.splice(i,1)),Je("delSeries",i)}o.delSeries=of;let Bn=[!1,!1,!1,!1];function lf(i,f){if(i._show=i.show,i.show){let p=i.side%2,m=x[i.scale];m==null&&(i.scale=p?y[1].scale:I,m=x[i.scale]);let v=m.time;i.size=re(i.size),i.space=re(i.space),i.rotate=re(i.rotate),Pn(i.incrs)&&i.incrs.forEach(S=>{!Ln.has(S)&&Ln.set(S,ou(S))}),i.incrs=re(i.incrs||(m.distr==2?qp:v?A==1?Kp:Zp:lo)),i.splits=re(i.splits||(v&&m.distr==1?vt:m.distr==3?zs:m.distr==4?$m:hm)),i.stroke=re(i.stroke),i.grid.stroke=re(i.grid.stroke),i.ticks.stroke=re(i.ticks.stroke),i.border.stroke=re(i.border.stroke);let w=i.values;i.values=Pn(w)&&!Pn(w[0])?re(w):v?Pn(w)?Dc(se,Lc(w,V)):Ec(w)?tm(se,w):w||Ce:w||mm,i.filter=re(i.filter||(m.distr>=3&&m.log==10?vm:m.distr==3&&m.log==2?wm:tu)),i.font=Yc(i.font),i.labelFont=Yc(i.labelFont),i._size=i.size(o,null,f,0),i._space=i._rotate=i._incrs=i._found=i._splits=i._values=null,i._size>0&&(Bn[f]=!0,i._el=jt(op,_))}}function jo(i,f,p,m){let[v,w,S,T]=p,E=f%2,D=0;return E==0&&(T||w)&&(D=f==0&&!v||f==2&&!S?ze(Rc.size/3):0),E==1&&(v||S)&&(D=f==1&&!w||f==3&&!T?ze(Fc.size/2):0),D}let _i=o.padding=(e.padding||[jo,jo,jo,jo]).map(i=>re(ce(i,jo))),yn=o._padding=_i.map((i,f)=>i(o,f,Bn,0)),et,Ge=null,qe=null,wl=l==1?y[0].idxs:null,Yt=null,Wo=!1;function vi(i,f){if(t=i??[],o.data=o._data=t,l==2){et=0;for(let p=1;p<y.length;p++)et+=t[p][0].length}else{t.length==0&&(o.data=o._data=t=[[]]),Yt=t[0],et=Yt.length;let p=t;if(q==2){p=t.slice();let m=p[0]=Array(et);for(let v=0;v<et;v++)m[v]=v}o._data=t=p}if(wo(!0),Je("setData"),q==2&&(mo=!0),f!==!1){let p=M;p.auto(o,Wo)?Ar():xn(I,p.min,p.max),Hn=Hn||B.left>=0,Rt=!0,bo()}}o.setData=vi;function Ar(){Wo=!0;let i,f;l==1&&(et>0?(Ge=wl[0]=0,qe=wl[1]=et-1,i=t[0][Ge],f=t[0][qe],q==2?(i=Ge,f=qe):i==f&&(q==3?[i,f]=$r(i,i,M.log,!1):q==4?[i,f]=Qs(i,i,M.log,!1):M.time?f=i+ze(86400/A):[i,f]=pr(i,f,Zs,!0))):(Ge=wl[0]=i=null,qe=wl[1]=f=null)),xn(I,i,f)}let bl,vo,Pr,Lr,Dr,Nr,Or,Rr,Ir,bt;function wi(i,f,p,m,v,w){i??=fc,p??=ei,m??="butt",v??=fc,w??="round",i!=bl&&($.strokeStyle=bl=i),v!=vo&&($.fillStyle=vo=v),f!=Pr&&($.lineWidth=Pr=f),w!=Dr&&($.lineJoin=Dr=w),m!=Nr&&($.lineCap=Nr=m),p!=Lr&&$.setLineDash(Lr=p)}function bi(i,f,p,m){f!=vo&&($.fillStyle=vo=f),i!=Or&&($.font=Or=i),p!=Rr&&($.textAlign=Rr=p),m!=Ir&&($.textBaseline=Ir=m)}function Hr(i,f,p,m,v=0){if(m.length>0&&i.auto(o,Wo)&&(f==null||f.min==null)){let w=ce(Ge,0),S=ce(qe,m.length-1),T=p.min==null?vp(m,w,S,v,i.distr==3):[p.min,p.max];i.min=en(i.min,p.min=T[0]),i.max=_t(i.max,p.max=T[1])}}let yi={min:null,max:null};function rf(){for(let m in x){let v=x[m];z[m]==null&&(v.min==null||z[I]!=null&&v.auto(o,Wo))&&(z[m]=yi)}for(let m in x){let v=x[m];z[m]==null&&v.from!=null&&z[v.from]!=null&&(z[m]=yi)}z[I]!=null&&wo(!0);let i={};for(let m in z){let v=z[m];if(v!=null){let w=i[m]=Io(x[m],Ep);if(v.min!=null)Fe(w,v);else if(m!=I||l==2)if(et==0&&w.from==null){let S=w.range(o,null,null,m);w.min=S[0],w.max=S[1]}else w.min=ve,w.max=-ve}}if(et>0){y.forEach((m,v)=>{if(l==1){let w=m.scale,S=z[w];if(S==null)return;let T=i[w];if(v==0){let E=T.range(o,T.min,T.max,w);T.min=E[0],T.max=E[1],Ge=Xt(T.min,t[0]),qe=Xt(T.max,t[0]),qe-Ge>1&&(t[0][Ge]<T.min&&Ge++,t[0][qe]>T.max&&qe--),m.min=Yt[Ge],m.max=Yt[qe]}else m.show&&m.auto&&Hr(T,S,m,t[v],m.sorted);m.idxs[0]=Ge,m.idxs[1]=qe}else if(v>0&&m.show&&m.auto){let[w,S]=m.facets,T=w.scale,E=S.scale,[D,O]=t[v],H=i[T],J=i[E];H!=null&&Hr(H,z[T],w,D,w.sorted),J!=null&&Hr(J,z[E],S,O,S.sorted),m.min=S.min,m.max=S.max}});for(let m in i){let v=i[m],w=z[m];if(v.from==null&&(w==null||w.min==null)){let S=v.range(o,v.min==ve?null:v.min,v.max==-ve?null:v.max,m);v.min=S[0],v.max=S[1]}}}for(let m in i){let v=i[m];if(v.from!=null){let w=i[v.from];if(w.min==null)v.min=v.max=null;else{let S=v.range(o,w.min,w.max,m);v.min=S[0],v.max=S[1]}}}let f={},p=!1;for(let m in i){let v=i[m],w=x[m];if(w.min!=v.min||w.max!=v.max){w.min=v.min,w.max=v.max;let S=w.distr;w._min=S==3?vn(w.min):S==4?Ns(w.min,w.asinh):S==100?w.fwd(w.min):w.min,w._max=S==3?vn(w.max):S==4?Ns(w.max,w.asinh):S==100?w.fwd(w.max):w.max,f[m]=p=!0}}if(p){y.forEach((m,v)=>{l==2?v>0&&f.y&&(m._paths=null):f[m.scale]&&(m._paths=null)});for(let m in f)mo=!0,Je("setScale",m);ut&&B.left>=0&&(Hn=Rt=!0)}for(let m in z)z[m]=null}function sf(i){let f=Vs(Ge-1,0,et-1),p=Vs(qe+1,0,et-1);for(;i[f]==null&&f>0;)f--;for(;i[p]==null&&p<et-1;)p++;return[f,p]}function af(){if(et>0){let i=y.some(f=>f._focus)&&bt!=on.alpha;i&&($.globalAlpha=bt=on.alpha),y.forEach((f,p)=>{if(p>0&&f.show&&(Si(p,!1),Si(p,!0),f._paths==null)){let m=bt;bt!=f.alpha&&($.globalAlpha=bt=f.alpha);let v=l==2?[0,t[p][0].length-1]:sf(t[p]);f._paths=f.paths(o,p,v[0],v[1]),bt!=m&&($.globalAlpha=bt=m)}}),y.forEach((f,p)=>{if(p>0&&f.show){let m=bt;bt!=f.alpha&&($.globalAlpha=bt=f.alpha),f._paths!=null&&xi(p,!1);{let v=f._paths!=null?f._paths.gaps:null,w=f.points.show(o,p,Ge,qe,v),S=f.points.filter(o,p,w,v);(w||S)&&(f.points._paths=f.points.paths(o,p,Ge,qe,S),xi(p,!0))}bt!=m&&($.globalAlpha=bt=m),Je("drawSeries",p)}}),i&&($.globalAlpha=bt=1)}}function Si(i,f){let p=f?y[i].points:y[i];p._stroke=p.stroke(o,i),p._fill=p.fill(o,i)}function xi(i,f){let p=f?y[i].points:y[i],{stroke:m,fill:v,clip:w,flags:S,_stroke:T=p._stroke,_fill:E=p._fill,_width:D=p.width}=p._paths;D=we(D*fe,3);let O=null,H=D%2/2;f&&E==null&&(E=D>0?"#fff":T);let J=p.pxAlign==1&&H>0;if(J&&$.translate(H,H),!f){let ue=Tt-D/2,ae=Ot-D/2,le=wt+D,Y=qt+D;O=new Path2D,O.rect(ue,ae,le,Y)}f?Fr(T,D,p.dash,p.cap,E,m,v,S,w):cf(i,T,D,p.dash,p.cap,E,m,v,S,O,w),J&&$.translate(-H,-H)}function cf(i,f,p,m,v,w,S,T,E,D,O){let H=!1;E!=0&&Q.forEach((J,ue)=>{if(J.series[0]==i){let ae=y[J.series[1]],le=t[J.series[1]],Y=(ae._paths||hl).band;Pn(Y)&&(Y=J.dir==1?Y[0]:Y[1]);let U,ke=null;ae.show&&Y&&bp(le,Ge,qe)?(ke=J.fill(o,ue)||w,U=ae._paths.clip):Y=null,Fr(f,p,m,v,ke,S,T,E,D,O,U,Y),H=!0}}),H||Fr(f,p,m,v,w,S,T,E,D,O)}let ki=Ho|Ws;function Fr(i,f,p,m,v,w,S,T,E,D,O,H){wi(i,f,p,m,v),(E||D||H)&&($.save(),E&&$.clip(E),D&&$.clip(D)),H?(T&ki)==ki?($.clip(H),O&&$.clip(O),Sl(v,S),yl(i,w,f)):T&Ws?(Sl(v,S),$.clip(H),yl(i,w,f)):T&Ho&&($.save(),$.clip(H),O&&$.clip(O),Sl(v,S),$.restore(),yl(i,w,f)):(Sl(v,S),yl(i,w,f)),(E||D||H)&&$.restore()}function yl(i,f,p){p>0&&(f instanceof Map?f.forEach((m,v)=>{$.strokeStyle=bl=v,$.stroke(m)}):f!=null&&i&&$.stroke(f))}function Sl(i,f){f instanceof Map?f.forEach((p,m)=>{$.fillStyle=vo=m,$.fill(p)}):f!=null&&i&&$.fill(f)}function uf(i,f,p,m){let v=P[i],w;if(m<=0)w=[0,0];else{let S=v._space=v.space(o,i,f,p,m),T=v._incrs=v.incrs(o,i,f,p,m,S);w=Vm(f,p,T,m,S)}return v._found=w}function Br(i,f,p,m,v,w,S,T,E,D){let O=S%2/2;C==1&&$.translate(O,O),wi(T,S,E,D,T),$.beginPath();let H,J,ue,ae,le=v+(m==0||m==3?-w:w);p==0?(J=v,ae=le):(H=v,ue=le);for(let Y=0;Y<i.length;Y++)f[Y]!=null&&(p==0?H=ue=i[Y]:J=ae=i[Y],$.moveTo(H,J),$.lineTo(ue,ae));$.stroke(),C==1&&$.translate(-O,-O)}function ff(i){let f=!0;return P.forEach((p,m)=>{if(!p.show)return;let v=x[p.scale];if(v.min==null){p._show&&(f=!1,p._show=!1,wo(!1));return}else p._show||(f=!1,p._show=!0,wo(!1));let w=p.side,S=w%2,{min:T,max:E}=v,[D,O]=uf(m,T,E,S==0?te:R);if(O==0)return;let H=v.distr==2,J=p._splits=p.splits(o,m,T,E,D,O,H),ue=v.distr==2?J.map(U=>Yt[U]):J,ae=v.distr==2?Yt[J[1]]-Yt[J[0]]:D,le=p._values=p.values(o,p.filter(o,ue,m,O,ae),m,O,ae);p._rotate=w==2?p.rotate(o,le,m,O):0;let Y=p._size;p._size=Wt(p.size(o,le,m,i)),Y!=null&&p._size!=Y&&(f=!1)}),f}function df(i){let f=!0;return _i.forEach((p,m)=>{let v=p(o,m,Bn,i);v!=yn[m]&&(f=!1),yn[m]=v}),f}function pf(){for(let i=0;i<P.length;i++){let f=P[i];if(!f.show||!f._show)continue;let p=f.side,m=p%2,v,w,S=f.stroke(o,i),T=p==0||p==3?-1:1,[E,D]=f._found;if(f.label!=null){let pt=f.labelGap*T,Mt=ze((f._lpos+pt)*fe);bi(f.labelFont[0],S,"center",p==2?"top":uc),$.save(),m==1?(v=w=0,$.translate(Mt,ze(Ot+qt/2)),$.rotate((p==3?-fr:fr)/2)):(v=ze(Tt+wt/2),w=Mt);let zn=Xc(f.label)?f.label(o,i,E,D):f.label;$.fillText(zn,v,w),$.restore()}if(D==0)continue;let O=x[f.scale],H=m==0?wt:qt,J=m==0?Tt:Ot,ue=f._splits,ae=O.distr==2?ue.map(pt=>Yt[pt]):ue,le=O.distr==2?Yt[ue[1]]-Yt[ue[0]]:E,Y=f.ticks,U=f.border,ke=Y.show?Y.size:0,De=ze(ke*fe),Qe=ze((f.alignTo==2?f._size-ke-f.gap:f.gap)*fe),ge=f._rotate*-fr/180,Ne=k(f._pos*fe),Ct=(De+Qe)*T,dt=Ne+Ct;w=m==0?dt:0,v=m==1?dt:0;let Ht=f.font[0],Kt=f.align==1?Lo:f.align==2?Ps:ge>0?Lo:ge<0?Ps:m==0?"center":p==3?Ps:Lo,sn=ge||m==1?"middle":p==2?"top":uc;bi(Ht,S,Kt,sn);let Et=f.font[1]*f.lineGap,Ft=ue.map(pt=>k(a(pt,O,H,J))),Jt=f._values;for(let pt=0;pt<Jt.length;pt++){let Mt=Jt[pt];if(Mt!=null){m==0?v=Ft[pt]:w=Ft[pt],Mt=""+Mt;let zn=Mt.indexOf(`
`)==-1?[Mt]:Mt.split(/\n/gm);for(let mt=0;mt<zn.length;mt++){let ji=zn[mt];ge?($.save(),$.translate(v,w+mt*Et),$.rotate(ge),$.fillText(ji,0,0),$.restore()):$.fillText(ji,v,w+mt*Et)}}}Y.show&&Br(Ft,Y.filter(o,ae,i,D,le),m,p,Ne,De,we(Y.width*fe,3),Y.stroke(o,i),Y.dash,Y.cap);let an=f.grid;an.show&&Br(Ft,an.filter(o,ae,i,D,le),m,m==0?2:1,m==0?Ot:Tt,m==0?qt:wt,we(an.width*fe,3),an.stroke(o,i),an.dash,an.cap),U.show&&Br([Ne],[1],m==0?1:0,m==0?1:2,m==1?Ot:Tt,m==1?qt:wt,we(U.width*fe,3),U.stroke(o,i),U.dash,U.cap)}Je("drawAxes")}function wo(i){y.forEach((f,p)=>{p>0&&(f._paths=null,i&&(l==1?(f.min=null,f.max=null):f.facets.forEach(m=>{m.min=null,m.max=null})))})}let xl=!1,Ur=!1,Go=[];function mf(){Ur=!1;for(let i=0;i<Go.length;i++)Je(...Go[i]);Go.length=0}function bo(){xl||(Op(Ti),xl=!0)}function hf(i,f=!1){xl=!0,Ur=f,i(o),Ti(),f&&Go.length>0&&queueMicrotask(mf)}o.batch=hf;function Ti(){if(Er&&(rf(),Er=!1),mo&&(Zu(),mo=!1),_l){if(Te(g,Lo,be),Te(g,"top",Ue),Te(g,fl,te),Te(g,dl,R),Te(b,Lo,be),Te(b,"top",Ue),Te(b,fl,te),Te(b,dl,R),Te(_,fl,hn),Te(_,dl,On),h.width=ze(hn*fe),h.height=ze(On*fe),P.forEach(({_el:i,_show:f,_size:p,_pos:m,side:v})=>{if(i!=null)if(f){let w=v===3||v===0?p:0,S=v%2==1;Te(i,S?"left":"top",m-w),Te(i,S?"width":"height",p),Te(i,S?"top":"left",S?Ue:be),Te(i,S?"height":"width",S?R:te),Bs(i,ro)}else Pt(i,ro)}),bl=vo=Pr=Dr=Nr=Or=Rr=Ir=Lr=null,bt=1,Ko(!0),be!=po||Ue!=Rn||te!=nn||R!=In){wo(!1);let i=te/nn,f=R/In;if(ut&&!Hn&&B.left>=0){B.left*=i,B.top*=f,yo&&pn(yo,ze(B.left),0,te,R),So&&pn(So,0,ze(B.top),te,R);for(let p=0;p<It.length;p++){let m=It[p];m!=null&&(go[p]*=i,_o[p]*=f,pn(m,Wt(go[p]),Wt(_o[p]),te,R))}}if(xe.show&&!vl&&xe.left>=0&&xe.width>0){xe.left*=i,xe.width*=i,xe.top*=f,xe.height*=f;for(let p in qr)Te(To,p,xe[p])}po=be,Rn=Ue,nn=te,In=R}Je("setSize"),_l=!1}hn>0&&On>0&&($.clearRect(0,0,h.width,h.height),Je("drawClear"),G.forEach(i=>i()),Je("draw")),xe.show&&vl&&(kl(xe),vl=!1),ut&&Hn&&(Vn(null,!0,!1),Hn=!1),oe.show&&oe.live&&Rt&&(Wr(),Rt=!1),u||(u=!0,o.status=1,Je("ready")),Wo=!1,xl=!1}o.redraw=(i,f)=>{mo=f||!1,i!==!1?xn(I,M.min,M.max):bo()};function Vr(i,f){let p=x[i];if(p.from==null){if(et==0){let m=p.range(o,f.min,f.max,i);f.min=m[0],f.max=m[1]}if(f.min>f.max){let m=f.min;f.min=f.max,f.max=m}if(et>1&&f.min!=null&&f.max!=null&&f.max-f.min<1e-16)return;i==I&&p.distr==2&&et>0&&(f.min=Xt(f.min,t[0]),f.max=Xt(f.max,t[0]),f.min==f.max&&f.max++),z[i]=f,Er=!0,bo()}}o.setScale=Vr;let zr,jr,yo,So,Ci,Ei,xo,ko,Mi,Ai,Se,Me,Sn=!1,tt=B.drag,Ye=tt.x,Ke=tt.y;ut&&(B.x&&(zr=jt(rp,b)),B.y&&(jr=jt(sp,b)),M.ori==0?(yo=zr,So=jr):(yo=jr,So=zr),Se=B.left,Me=B.top);let xe=o.select=Fe({show:!0,over:!0,left:0,width:0,top:0,height:0},e.select),To=xe.show?jt(lp,xe.over?b:g):null;function kl(i,f){if(xe.show){for(let p in i)xe[p]=i[p],p in qr&&Te(To,p,i[p]);f!==!1&&Je("setSelect")}}o.setSelect=kl;function $f(i){if(y[i].show)Be&&Bs(Ae[i],ro);else if(Be&&Pt(Ae[i],ro),ut){let p=$o?It[0]:It[i];p!=null&&pn(p,-10,-10,te,R)}}function xn(i,f,p){Vr(i,{min:f,max:p})}function ln(i,f,p,m){f.focus!=null&&bf(i),f.show!=null&&y.forEach((v,w)=>{w>0&&(i==w||i==null)&&(v.show=f.show,$f(w),l==2?(xn(v.facets[0].scale,null,null),xn(v.facets[1].scale,null,null)):xn(v.scale,null,null),bo())}),p!==!1&&Je("setSeries",i,f),m&&Jo("setSeries",o,i,f)}o.setSeries=ln;function gf(i,f){Fe(Q[i],f)}function _f(i,f){i.fill=re(i.fill||null),i.dir=ce(i.dir,-1),f=f??Q.length,Q.splice(f,0,i)}function vf(i){i==null?Q.length=0:Q.splice(i,1)}o.addBand=_f,o.setBand=gf,o.delBand=vf;function wf(i,f){y[i].alpha=f,ut&&It[i]!=null&&(It[i].style.opacity=f),Be&&Ae[i]&&(Ae[i].style.opacity=f)}let $n,kn,Un,Co={focus:!0};function bf(i){if(i!=Un){let f=i==null,p=on.alpha!=1;y.forEach((m,v)=>{if(l==1||v>0){let w=f||v==0||v==i;m._focus=f?null:w,p&&wf(v,w?1:on.alpha)}}),Un=i,p&&bo()}}Be&&ho&&ft(mc,de,i=>{B._lock||(Fn(i),Un!=null&&ln(null,Co,!0,Oe.setSeries))});function rn(i,f,p){let m=x[f];p&&(i=i/fe-(m.ori==1?Ue:be));let v=te;m.ori==1&&(v=R,i=v-i),m.dir==-1&&(i=v-i);let w=m._min,S=m._max,T=i/v,E=w+(S-w)*T,D=m.distr;return D==3?Oo(10,E):D==4?Sp(E,m.asinh):D==100?m.bwd(E):E}function yf(i,f){let p=rn(i,I,f);return Xt(p,t[0],Ge,qe)}o.valToIdx=i=>Xt(i,t[0]),o.posToIdx=yf,o.posToVal=rn,o.valToPos=(i,f,p)=>x[f].ori==0?r(i,x[f],p?wt:te,p?Tt:0):s(i,x[f],p?qt:R,p?Ot:0),o.setCursor=(i,f,p)=>{Se=i.left,Me=i.top,Vn(null,f,p)};function Pi(i,f){Te(To,Lo,xe.left=i),Te(To,fl,xe.width=f)}function Li(i,f){Te(To,"top",xe.top=i),Te(To,dl,xe.height=f)}let qo=M.ori==0?Pi:Li,Yo=M.ori==1?Pi:Li;function Sf(){if(Be&&oe.live)for(let i=l==2?1:0;i<y.length;i++){if(i==0&&Nt)continue;let f=oe.values[i],p=0;for(let m in f)tn[i][p++].firstChild.nodeValue=f[m]}}function Wr(i,f){if(i!=null&&(i.idxs?i.idxs.forEach((p,m)=>{$e[m]=p}):Cp(i.idx)||$e.fill(i.idx),oe.idx=$e[0]),Be&&oe.live){for(let p=0;p<y.length;p++)(p>0||l==1&&!Nt)&&xf(p,$e[p]);Sf()}Rt=!1,f!==!1&&Je("setLegend")}o.setLegend=Wr;function xf(i,f){let p=y[i],m=i==0&&q==2?Yt:t[i],v;Nt?v=p.values(o,i,f)??bn:(v=p.value(o,f==null?null:m[f],i,f),v=v==null?bn:{_:v}),oe.values[i]=v}function Vn(i,f,p){Mi=Se,Ai=Me,[Se,Me]=B.move(o,Se,Me),B.left=Se,B.top=Me,ut&&(yo&&pn(yo,ze(Se),0,te,R),So&&pn(So,0,ze(Me),te,R));let m,v=Ge>qe;$n=ve,kn=null;let w=M.ori==0?te:R,S=M.ori==1?te:R;if(Se<0||et==0||v){m=B.idx=null;for(let T=0;T<y.length;T++){let E=It[T];E!=null&&pn(E,-10,-10,te,R)}ho&&ln(null,Co,!0,i==null&&Oe.setSeries),oe.live&&($e.fill(m),Rt=!0)}else{let T,E,D;l==1&&(T=M.ori==0?Se:Me,E=rn(T,I),m=B.idx=Xt(E,t[0],Ge,qe),D=N(t[0][m],M,w,0));let O=-10,H=-10,J=0,ue=0,ae=!0,le="",Y="";for(let U=l==2?1:0;U<y.length;U++){let ke=y[U],De=$e[U],Qe=De==null?null:l==1?t[U][De]:t[U][1][De],ge=B.dataIdx(o,U,m,E),Ne=ge==null?null:l==1?t[U][ge]:t[U][1][ge];if(Rt=Rt||Ne!=Qe||ge!=De,$e[U]=ge,U>0&&ke.show){let Ct=ge==null?-10:ge==m?D:N(l==1?t[0][ge]:t[U][0][ge],M,w,0),dt=Ne==null?-10:K(Ne,l==1?x[ke.scale]:x[ke.facets[1].scale],S,0);if(ho&&Ne!=null){let Ht=M.ori==1?Se:Me,Kt=je(on.dist(o,U,ge,dt,Ht));if(Kt<$n){let sn=on.bias;if(sn!=0){let Et=rn(Ht,ke.scale),Ft=Ne>=0?1:-1,Jt=Et>=0?1:-1;Jt==Ft&&(Jt==1?sn==1?Ne>=Et:Ne<=Et:sn==1?Ne<=Et:Ne>=Et)&&($n=Kt,kn=U)}else $n=Kt,kn=U}}if(Rt||$o){let Ht,Kt;M.ori==0?(Ht=Ct,Kt=dt):(Ht=dt,Kt=Ct);let sn,Et,Ft,Jt,an,pt,Mt=!0,zn=at.bbox;if(zn!=null){Mt=!1;let mt=zn(o,U);Ft=mt.left,Jt=mt.top,sn=mt.width,Et=mt.height}else Ft=Ht,Jt=Kt,sn=Et=at.size(o,U);if(pt=at.fill(o,U),an=at.stroke(o,U),$o)U==kn&&$n<=on.prox&&(O=Ft,H=Jt,J=sn,ue=Et,ae=Mt,le=pt,Y=an);else{let mt=It[U];mt!=null&&(go[U]=Ft,_o[U]=Jt,bc(mt,sn,Et,Mt),vc(mt,pt,an),pn(mt,Wt(Ft),Wt(Jt),te,R))}}}}if($o){let U=on.prox,ke=Un==null?$n<=U:$n>U||kn!=Un;if(Rt||ke){let De=It[0];De!=null&&(go[0]=O,_o[0]=H,bc(De,J,ue,ae),vc(De,le,Y),pn(De,Wt(O),Wt(H),te,R))}}}if(xe.show&&Sn)if(i!=null){let[T,E]=Oe.scales,[D,O]=Oe.match,[H,J]=i.cursor.sync.scales,ue=i.cursor.drag;if(Ye=ue._x,Ke=ue._y,Ye||Ke){let{left:ae,top:le,width:Y,height:U}=i.select,ke=i.scales[H].ori,De=i.posToVal,Qe,ge,Ne,Ct,dt,Ht=T!=null&&D(T,H),Kt=E!=null&&O(E,J);Ht&&Ye?(ke==0?(Qe=ae,ge=Y):(Qe=le,ge=U),Ne=x[T],Ct=N(De(Qe,H),Ne,w,0),dt=N(De(Qe+ge,H),Ne,w,0),qo(en(Ct,dt),je(dt-Ct))):qo(0,w),Kt&&Ke?(ke==1?(Qe=ae,ge=Y):(Qe=le,ge=U),Ne=x[E],Ct=K(De(Qe,J),Ne,S,0),dt=K(De(Qe+ge,J),Ne,S,0),Yo(en(Ct,dt),je(dt-Ct))):Yo(0,S)}else Yr()}else{let T=je(Mi-Ci),E=je(Ai-Ei);if(M.ori==1){let J=T;T=E,E=J}Ye=tt.x&&T>=tt.dist,Ke=tt.y&&E>=tt.dist;let D=tt.uni;D!=null?Ye&&Ke&&(Ye=T>=D,Ke=E>=D,!Ye&&!Ke&&(E>T?Ke=!0:Ye=!0)):tt.x&&tt.y&&(Ye||Ke)&&(Ye=Ke=!0);let O,H;Ye&&(M.ori==0?(O=xo,H=Se):(O=ko,H=Me),qo(en(O,H),je(H-O)),Ke||Yo(0,S)),Ke&&(M.ori==1?(O=xo,H=Se):(O=ko,H=Me),Yo(en(O,H),je(H-O)),Ye||qo(0,w)),!Ye&&!Ke&&(qo(0,0),Yo(0,0))}if(tt._x=Ye,tt._y=Ke,i==null){if(p){if(zi!=null){let[T,E]=Oe.scales;Oe.values[0]=T!=null?rn(M.ori==0?Se:Me,T):null,Oe.values[1]=E!=null?rn(M.ori==1?Se:Me,E):null}Jo(Ls,o,Se,Me,te,R,m)}if(ho){let T=p&&Oe.setSeries,E=on.prox;Un==null?$n<=E&&ln(kn,Co,!0,T):$n>E?ln(null,Co,!0,T):kn!=Un&&ln(kn,Co,!0,T)}}Rt&&(oe.idx=m,Wr()),f!==!1&&Je("setCursor")}let Tn=null;Object.defineProperty(o,"rect",{get(){return Tn==null&&Ko(!1),Tn}});function Ko(i=!1){i?Tn=null:(Tn=b.getBoundingClientRect(),Je("syncRect",Tn))}function Di(i,f,p,m,v,w,S){B._lock||Sn&&i!=null&&i.movementX==0&&i.movementY==0||(Gr(i,f,p,m,v,w,S,!1,i!=null),i!=null?Vn(null,!0,!0):Vn(f,!0,!1))}function Gr(i,f,p,m,v,w,S,T,E){if(Tn==null&&Ko(!1),Fn(i),i!=null)p=i.clientX-Tn.left,m=i.clientY-Tn.top;else{if(p<0||m<0){Se=-10,Me=-10;return}let[D,O]=Oe.scales,H=f.cursor.sync,[J,ue]=H.values,[ae,le]=H.scales,[Y,U]=Oe.match,ke=f.axes[0].side%2==1,De=M.ori==0?te:R,Qe=M.ori==1?te:R,ge=ke?w:v,Ne=ke?v:w,Ct=ke?m:p,dt=ke?p:m;if(ae!=null?p=Y(D,ae)?a(J,x[D],De,0):-10:p=De*(Ct/ge),le!=null?m=U(O,le)?a(ue,x[O],Qe,0):-10:m=Qe*(dt/Ne),M.ori==1){let Ht=p;p=m,m=Ht}}E&&(f==null||f.cursor.event.type==Ls)&&((p<=1||p>=te-1)&&(p=oo(p,te)),(m<=1||m>=R-1)&&(m=oo(m,R))),T?(Ci=p,Ei=m,[xo,ko]=B.move(o,p,m)):(Se=p,Me=m)}let qr={width:0,height:0,left:0,top:0};function Yr(){kl(qr,!1)}let Ni,Oi,Ri,Ii;function Hi(i,f,p,m,v,w,S){Sn=!0,Ye=Ke=tt._x=tt._y=!1,Gr(i,f,p,m,v,w,S,!0,!1),i!=null&&(ft(Ds,Hs,Fi,!1),Jo(dc,o,xo,ko,te,R,null));let{left:T,top:E,width:D,height:O}=xe;Ni=T,Oi=E,Ri=D,Ii=O}function Fi(i,f,p,m,v,w,S){Sn=tt._x=tt._y=!1,Gr(i,f,p,m,v,w,S,!1,!0);let{left:T,top:E,width:D,height:O}=xe,H=D>0||O>0,J=Ni!=T||Oi!=E||Ri!=D||Ii!=O;if(H&&J&&kl(xe),tt.setScale&&H&&J){let ue=T,ae=D,le=E,Y=O;if(M.ori==1&&(ue=E,ae=O,le=T,Y=D),Ye&&xn(I,rn(ue,I),rn(ue+ae,I)),Ke)for(let U in x){let ke=x[U];U!=I&&ke.from==null&&ke.min!=ve&&xn(U,rn(le+Y,U),rn(le,U))}Yr()}else B.lock&&(B._lock=!B._lock,Vn(f,!0,i!=null));i!=null&&(fo(Ds,Hs),Jo(Ds,o,Se,Me,te,R,null))}function kf(i,f,p,m,v,w,S){if(B._lock)return;Fn(i);let T=Sn;if(Sn){let E=!0,D=!0,O=10,H,J;M.ori==0?(H=Ye,J=Ke):(H=Ke,J=Ye),H&&J&&(E=Se<=O||Se>=te-O,D=Me<=O||Me>=R-O),H&&E&&(Se=Se<xo?0:te),J&&D&&(Me=Me<ko?0:R),Vn(null,!0,!0),Sn=!1}Se=-10,Me=-10,$e.fill(null),Vn(null,!0,!0),T&&(Sn=T)}function Bi(i,f,p,m,v,w,S){B._lock||(Fn(i),Ar(),Yr(),i!=null&&Jo(hc,o,Se,Me,te,R,null))}function Ui(){P.forEach(zm),Mr(o.width,o.height,!0)}so(dr,No,Ui);let Eo={};Eo.mousedown=Hi,Eo.mousemove=Di,Eo.mouseup=Fi,Eo.dblclick=Bi,Eo.setSeries=(i,f,p,m)=>{let v=Oe.match[2];p=v(o,f,p),p!=-1&&ln(p,m,!0,!1)},ut&&(ft(dc,b,Hi),ft(Ls,b,Di),ft(pc,b,i=>{Fn(i),Ko(!1)}),ft(mc,b,kf),ft(hc,b,Bi),Gs.add(o),o.syncRect=Ko);let Tl=o.hooks=e.hooks||{};function Je(i,f,p){Ur?Go.push([i,f,p]):i in Tl&&Tl[i].forEach(m=>{m.call(null,o,f,p)})}(e.plugins||[]).forEach(i=>{for(let f in i.hooks)Tl[f]=(Tl[f]||[]).concat(i.hooks[f])});let Vi=(i,f,p)=>p,Oe=Fe({key:null,setSeries:!1,filters:{pub:Tc,sub:Tc},scales:[I,y[1]?y[1].scale:null],match:[Cc,Cc,Vi],values:[null,null]},B.sync);Oe.match.length==2&&Oe.match.push(Vi),B.sync=Oe;let zi=Oe.key,Kr=Su(zi);function Jo(i,f,p,m,v,w,S){Oe.filters.pub(i,f,p,m,v,w,S)&&Kr.pub(i,f,p,m,v,w,S)}Kr.sub(o);function Tf(i,f,p,m,v,w,S){Oe.filters.sub(i,f,p,m,v,w,S)&&Eo[i](null,f,p,m,v,w,S)}o.pub=Tf;function Cf(){Kr.unsub(o),Gs.delete(o),Nn.clear(),Us(dr,No,Ui),d.remove(),de?.remove(),Je("destroy")}o.destroy=Cf;function Jr(){Je("init",e,t),vi(t||e.data,!1),z[I]?Vr(I,z[I]):Ar(),vl=xe.show&&(xe.width>0||xe.height>0),Hn=Rt=!0,Mr(e.width,e.height)}return y.forEach(gi),P.forEach(lf),n?n instanceof HTMLElement?(n.appendChild(d),Jr()):n(o,Jr):Jr(),o}We.assign=Fe;We.fmtNum=Xs;We.rangeNum=pr;We.rangeLog=$r;We.rangeAsinh=Qs;We.orient=ao;We.pxRatio=fe;We.join=Np;We.fmtDate=ti,We.tzDate=Wp;We.sync=Su;{We.addGap=Cm,We.clipGaps=vr;let e=We.paths={points:Mu};e.linear=Pu,e.stepped=Am,e.bars=Pm,e.spline=Dm}var Dn=["handled","deferred","failed","rejected"],jm=170,Sr=24,Wm=3,Gm="12px system-ui, sans-serif";function Ou({start:e,series:t}){let[n,o]=j(null),l=a=>Date.parse(e)+a*6e4,r=a=>n===null?cn(t[a]):t[a][n],s=Dn.every(a=>cn(t[a])===0);return c`<div class="chart">
    <dl class="stats">
      ${Dn.map(a=>c`<div><dt><span class="swatch ${a}" />${a}</dt><dd>${F(r(a))}</dd></div>`)}
    </dl>
    <p class="note">
      ${n===null?"Outcomes per minute":`Outcomes at ${Ul(l(n))}`}
      ${s&&": none in the last hour"}
    </p>
    <${Ym} series=${t} timeOf=${l} onPoint=${o} />
    <${qm} deployments=${t.deployments} timeOf=${l} />
  </div>`}function Ru({series:e}){if(!e)return c`<svg class="sparkline" aria-hidden="true" />`;let t=Hu(e),n=(Sr-2)/Math.max(1,...t.flat()),o=(s,a)=>s?`M${a+.5} ${Sr}v${-Math.max(1,s*n)}`:"",l=e.deployments.map(({minute:s})=>`M${s+.5} 0V${Sr}`),r=Dn.map((s,a)=>c`<path class=${s} d=${t[a].map(o).join("")} />`);return c`<svg
    class="sparkline"
    viewBox="0 0 ${e.handled.length} ${Sr}"
    preserveAspectRatio="none"
    role="img"
    aria-label=${Iu(e)}
  >
    ${r.reverse()}
    <path class="deployment" d=${l.join("")} />
  </svg>`}function Iu(e){return`Last hour: ${Dn.map(n=>`${F(cn(e[n]))} ${n}`).join(", ")}, ${Pe(e.deployments.length,"deployment")}`}function Hu(e){let t=e.handled.map(()=>0),n=(o,l)=>o>0?t[l]+=o:null;return Dn.map(o=>e[o].map(n))}function qm({deployments:e,timeOf:t}){if(e.length===0)return null;let n=e.toSorted((l,r)=>r.minute-l.minute).slice(0,Wm),o=e.length-n.length;return c`<ul class="deployments" aria-label="Deployments">
    ${n.map(({minute:l,handler:r,version:s})=>c`<li>
        <span class="swatch deployment" />
        <${un} name=${r} /> <${rt} digest=${s} />
        ${` deployed at ${Ul(t(l))}`}
      </li>`)}
    ${o>0&&c`<li>and ${Pe(o,"earlier deployment")}</li>`}
  </ul>`}function Ym({series:e,timeOf:t,onPoint:n}){let o=ht(),l=ht(),r=ht();return r.current=e.deployments,ot(()=>{let s=()=>({width:o.current.clientWidth,height:jm});l.current=new We({...s(),...Km(r,n)},null,o.current);let a=new ResizeObserver(()=>l.current.setSize(s()));a.observe(o.current);let u=matchMedia("(prefers-color-scheme: dark)");return u.onchange=()=>l.current.redraw(),()=>{a.disconnect(),u.onchange=null,l.current.destroy()}},[]),ot(()=>{let s=e.handled.map((a,u)=>t(u)/1e3);l.current.setData([s,...Hu(e).reverse()])},[e]),c`<div class="plot" ref=${o} role="img" aria-label=${Iu(e)} />`}function xr(e){return()=>getComputedStyle(document.documentElement).getPropertyValue(`--${e}`)}function Km(e,t){let n={stroke:xr("muted"),font:Gm,ticks:{show:!1}},o={paths:We.paths.bars({size:[.72]}),width:0,points:{show:!1}},l=Array.from({length:10},(r,s)=>[1,2,5].map(a=>a*10**s));return{padding:[10,12,0,0],legend:{show:!1},cursor:{y:!1,points:{show:!1},drag:{x:!1,y:!1}},scales:{x:{range:(r,s,a)=>[s-30,a+30]},y:{range:(r,s,a)=>[0,Math.max(4,a*1.05)]}},axes:[{...n,size:28,space:70,grid:{show:!1},values:(r,s)=>s.map(a=>Ul(a*1e3))},{...n,size:44,incrs:l.flat(),grid:{stroke:xr("border"),width:1},values:(r,s)=>s.map(ba)}],series:[{},...Dn.map(r=>({...o,fill:xr(r)})).reverse()],hooks:{setCursor:[r=>t(r.cursor.idx??null)],draw:[r=>e.current.forEach(({minute:s})=>Jm(r,s))]}}}function Jm(e,t){let{ctx:n,bbox:o}=e,l=e.valToPos(e.data[0][t],"x",!0),r=We.pxRatio;n.save(),n.fillStyle=xr("text")(),n.fillRect(l-r/2,o.top,r,o.height),n.beginPath(),n.arc(l,o.top,3*r,0,2*Math.PI),n.fill(),n.restore()}var Qm=1e4;function ai(e){let t=e&&Re("v1/activity",{subscriptions:e.join(",")});return me(t,{intervalMs:Qm,keepsData:!0})}function Vo({subscriptions:e}){let t=h=>!h.healthy+!Es(h),n=e.toSorted((h,$)=>t($)-t(h)),o=h=>[h.name,...Zn(h),h.condition],{rows:l,pager:r,search:s}=tr(n,"subscriptions",o),a=ai(l.length>0?l.map(h=>h.name).sort():null);if(e.length===0)return c`<${he} title="Subscriptions">
      <${Le} title="No subscriptions">The operator adds them to the configuration file.<//>
    <//>`;let u=(e.length>1||s.value)&&c`<${dn} ...${s} />`,d=e.some(zl)?"loads the tenant":"starts";return c`<${he} title="Subscriptions" tools=${u}>
    ${l.length===0?c`<${Le} title="No subscription matches" />`:c`<${He}
            label="Subscriptions"
            columns=${Xm(a.data)}
            rows=${l.flatMap(h=>[h,...Zm(h)])}
            rowKey=${h=>h.name}
            isNested=${h=>h.isNested}
          />`}
    ${r}
    <div class="card-footer">
      <p class="note">
        The counts start at 0 when a host ${d}. Waiting is measured about once a minute.
      </p>
      <${fn} needs="operate" action="Pausing and resuming" />
    </div>
  <//>`}function Zm(e){let{name:t,handler:n,handlers:o=[],unmatched:l}=e;if(!An(n))return[];let r=l>0?[...o,{unmatched:l}]:o,s=a=>({...a,name:`${t}/${a.handler??""}`,isNested:!0});return r.map(s)}function Xm(e){let t=s=>({title:yt(s),kind:"number",cell:a=>c`<${gt} value=${a[s]} />`}),n=s=>a=>({...a,cell:u=>s(u)?a.cell(u):null}),o=n(s=>!s.isNested),l=[{title:"State",cell:s=>c`<${th} subscription=${s} />`},{title:"Rate",kind:"number",cell:s=>Vl(s.messages_per_second)}],r=[t("waiting"),{title:"Last hour",kind:"trend",cell:s=>c`<${Ru} series=${oc(e,s.name)} />`},{title:"Action",kind:"control",cell:s=>c`<${ci} subscription=${s} />`}];return[{title:"Subscription",kind:"main",cell:s=>c`<${eh} row=${s} />`},...l.map(o),...Dn.map(t).map(n(s=>s.handler)),...r.map(o)]}function eh({row:e}){let{name:t,handler:n,unmatched:o,isNested:l}=e;if(!n)return c`<span class="muted">${F(o)} unmatched</span>`;let r=c`<${un} name=${n} />`;if(l)return r;let s=An(n)?Pe(Zn(e).length,"handler"):r;return c`<${L} value=${t} max=${140} />
    <div class="secondary">${s}</div>`}function th({subscription:e}){let{healthy:t,condition:n,problem:o}=e,l=Es(e)?"ok":t?"warning":"error";return c`<${St} level=${l}>${n}<//>
    ${o&&c`<div class="secondary problem">
        <${L} value=${o} max=${80} />
      </div>`}`}function nh({unconfirmed_hosts:e}){let t=e.join(", ")||"the other hosts";return{error:new Error(`the change is saved, but ${t} may go on as before`),title:"Not confirmed by all hosts"}}function ci({subscription:e}){let[{isBusy:t,failure:n},o]=j({}),{name:l}=e,[r,s]=lc(e)?["resume","DELETE"]:["pause","PUT"],a=`${yt(r)} ${l}`,u=zt(r,{},[l]);async function d(){o({isBusy:!0});try{let $=await Ut(s,ct`v1/subscriptions/${l}/pause`);o({failure:$&&{...nh($),equivalent:u}})}catch($){o({failure:{error:$,title:`Can't ${r} ${l}`,equivalent:u}})}gn()}let h=()=>o({});return c`
    <${X}
      kind="small"
      needs="operate"
      label=${a}
      hint=${u}
      isDisabled=${t}
      onClick=${d}
    >
      ${yt(r)}
    <//>
    ${n&&c`<${eo} title=${n.title} onClose=${h}>
        <${Ve} error=${n.error} />
        <${st} text=${n.equivalent} />
        <div class="dialog-actions"><${X} onClick=${h}>Close<//></div>
      <//>`}
  `}var oh=[{title:"Limit",kind:"main",cell:e=>e.name},{title:"Allowed",cell:({allowed:e})=>e==="none"?"no limit":e},{title:"Used",kind:"long",cell:e=>c`<${ih} ...${e} />`},{title:"Times exceeded",kind:"number",cell:e=>c`<${gt} value=${e.trips} />`}];function Fu({name:e,isShared:t}){let n=me(En(e),{intervalMs:At}),o=me(ct`v1/tenants/${e.split("/")[0]}`,{intervalMs:At}),l=o.data?.plan?"loaded the tenant":"started",r=t?`On this host only, since it ${l}`:`Since the host ${l}`;return c`<${he} title="Usage and limits" tools=${c`<span class="muted">${r}</span>`}>
    ${o.data?.throttled&&c`<${ye} level="warning">The tenant is throttled, because its calls wait too long.<//>`}
    <${Ie} result=${n} what="the usage">
      ${s=>c`<${lh} handler=${s} tenant=${o.data} />`}
    <//>
  <//>`}function lh({handler:e,tenant:t}){let{usage:n,grants:o}=e,l=[["calls",F(n.calls)],["faults",F(cn(Object.values(n.faults)))],["processor time",`${F(n.cpu_seconds)} s`],["instances",F(n.instances)]],r=[...rh(e),...t?sh(t):[]];return c`
    <${Xn} kind="stats" rows=${l} />
    <${He} label="Limits" columns=${oh} rows=${r} rowKey=${s=>s.name} />
    <p class="card-footer note">Grants: <${L} value=${o.join(", ")||"none"} /></p>
  `}function rh({limits:e,usage:t}){let n=r=>({allowed:e[r],trips:t.limit_trips[r]??0}),o=r=>`${ps(r/t.calls)} on average`,l=`longest ${ps(t.duration_peak_seconds)}`;return[{name:"Memory of an instance",...n("memory"),used:`${Mn(t.memory_peak_bytes)} at most`,share:t.memory_peak_bytes/Sa(e.memory??"")},{name:"Processor time of a call",...n("cpu"),used:t.calls>0&&o(t.cpu_seconds)},{name:"Duration of a call",...n("deadline"),used:t.calls>0&&`${o(t.duration_seconds)}, ${l}`},{name:"Concurrent calls",allowed:e.concurrency,used:`${Pe(t.instances_peak,"instance")} at most`}]}function sh({limits:e,usage:t,running:n,waiting:o}){return[{name:"Concurrent calls of the tenant",allowed:e.concurrency,used:`${F(n)} now, ${F(o)} waiting`,share:n/e.concurrency},{name:"Message rate of the tenant",allowed:e.messages_rate},{name:"Log rate of the tenant",allowed:e.log_rate,used:`${Pe(t.log_dropped,"line")} dropped`}]}function ih({name:e,used:t,share:n}){return t?c`<div class="used">
    ${Number.isFinite(n)&&c`<progress class=${n>=.9?"high":""} aria-label=${e} value=${n} />`}
    ${t}
  </div>`:c`<${gt} />`}var ah=["deploy","rollback","canary-promoted"],ch=10,uh=7,fh=6e5;function Bu({name:e}){let t=me(`${En(e)}/versions`),n=me(`${En(e)}/rollout`),[o,l]=j(null),{desired:r,entries:s}=t.data??{};return c`
    ${r?.canary&&c`<${hh}
        desired=${r}
        entries=${s}
        counts=${n.data?.canary}
        onEnd=${()=>l(r.active)}
      />`}
    <${he} title="Versions" tools=${r?.active&&c`<${dh} rollout=${n} />`}>
      <${ph} rollout=${n.data} />
      <${Ie} result=${t} what="the versions">
        ${a=>c`<${mh} name=${e} ...${a} onChoose=${l} />`}
      <//>
    <//>
    ${o&&c`<${gh}
        name=${e}
        digest=${o}
        history=${t.data}
        onClose=${()=>l(null)}
      />`}
  `}function ui(e){return e.findLast(t=>ah.includes(t.kind))}function kr(e,t){return e.findLast(n=>n.digest===t)}function Uu(e,t){let n=kr(e,t),o=Jn(t);if(n.is_rolled_back){let r=n.error?`This version failed as a canary: ${n.error}`:"This version was rolled back. Activating it may bring its problem back.";return{label:`Activate ${o} again`,warning:r}}let l=ui(e.filter(r=>r.digest===t));return!l||l.is_rolled_back?{label:`Activate ${o}`,warning:"This version was a canary, and was replaced before it was promoted."}:{label:`Roll back to ${o}`}}function Vu({commit:e}){let t=c`<${L} value=${e.slice(0,uh)} />`;return c`Git commit <code title=${e}>${t}</code>
    ${e.endsWith("-dirty")&&c`<br /> with uncommitted changes`}`}function dh({rollout:{data:e,error:t}}){if(!e||t)return t&&c`<span class="muted">The rollout is unknown</span>`;let n=e.hosts.filter(l=>l.state==="running").length,o=e.has_all_hosts?"":"; other hosts may be missing";return c`<span class="muted">
    Runs on ${n} of ${Pe(e.hosts.length,"host")}${o}
  </span>`}function ph({rollout:e}){if(!e?.desired.active)return null;let t=e.hosts.filter(o=>o.state!=="running"),n=[...t.map(({name:o,problem:l})=>`${o}: ${l??"hasn't loaded it yet"}`),...e.silent_hosts.map(o=>`${o} is silent, and may run an earlier version`)];return n.length===0?null:c`<${ye} level=${t.some(o=>o.state==="failed")?"error":"info"}>
    ${n.map(o=>c`<p><${L} value=${o} max=${300} /></p>`)}
  <//>`}function mh({name:e,desired:t,entries:n,onChoose:o}){let{rows:l,pager:r}=xt(n.toReversed(),"versions",ch);if(n.length===0)return c`<${Le} title="No versions yet">Its messages wait for the first deployment.<//>
      <div class="card-footer"><${st} text=${zt("deploy",{handler:e})} /></div>`;let s=$=>t.active&&$===ui(n)?c`<${St} level="ok">active<//>`:t.canary&&$.number===t.number?c`<${St} level="info">canary<//>`:$.is_rolled_back?c`<${St} level="error">rolled back<//>`:$.kind==="canary-started"&&$===kr(n,$.digest)?c`<${St} level="warning">not promoted<//>`:null;return c`
    <${He} label="Versions" columns=${[{title:"Version",kind:"main id",cell:$=>c`<${rt} digest=${$.digest} /> ${s($)}
    ${$.commit&&c`<div class="secondary"><${Vu} commit=${$.commit} /></div>`}`},{title:"Number",kind:"number",cell:$=>$.number},{title:"Time",cell:$=>c`<${lt} value=${$.at} />`},{title:"Author",kind:"name",cell:$=>c`<${L} value=${$.author} />`},{title:"Change",kind:"long",cell:({kind:$,error:_})=>c`${$.replaceAll("-"," ")}
    ${_&&c`<div class="secondary">
        <${L} value=${_.split(`
`)[0]} max=${200} />
      </div>`}`},{title:"Action",kind:"control",cell:$=>{if($.digest===t.active||$.digest===t.canary?.digest||$!==kr(n,$.digest))return null;let{label:g,warning:b}=Uu(n,$.digest);return c`<${X}
      kind=${b?"small danger":"small"}
      needs="deploy"
      onClick=${()=>o($.digest)}
    >
      ${g}
    <//>`}}]} rows=${l} rowKey=${$=>$.number} />
    ${r}
    <div class="card-footer"><${fn} needs="deploy" action="Changing the version" /></div>
  `}function hh({desired:{active:e,canary:t},entries:n,counts:o,onEnd:l}){let{percent:r,min_messages:s,min_seconds:a}=t.plan,{succeeded:u=0,failed:d=0,inconclusive:h=0,first_failure:$}=o??{},_=(Date.now()-Date.parse(t.started_at))/1e3,g=ui(n),b=[["handled",F(u)],["failed",F(d)],["inconclusive",F(h)]],C=`${F(u)} of ${Pe(s,"message")}`,k=(y,P,x)=>c`<label class="goal">${y}<progress max=${x||1} value=${x?P:1} /></label>`,A=c`<${X} kind="small" needs="deploy" onClick=${l}>Abort canary<//>`;return c`<${he} title="Canary" tools=${A}>
    <div class="comparison">
      <div class="stack tight">
        <h3>Active version <${rt} digest=${e} /></h3>
        <p>
          Gets ${100-r}% of the messages, and each one that the canary doesn't acknowledge.
        </p>
        ${g&&c`<p class="muted">
            Since <${lt} value=${g.at} />, by <${L} value=${g.author} />
          </p>`}
      </div>
      <div class="stack tight">
        <h3>Canary <${rt} digest=${t.digest} /></h3>
        <p>Gets ${r}% of the messages. It is promoted when it has reached both goals.</p>
        ${o&&c`<${Xn} kind="stats" rows=${b} />`}
        ${o&&k(C,u,s)}
        ${k(`${Qn(_)} of ${Qn(a)}`,_,a)}
        ${$&&c`<${ye} level="warning">
            <strong>First failure:</strong> <${L} value=${$.error} max=${600} />
          <//>`}
      </div>
    </div>
  <//>`}function $h(e,t){return t===null?`The setting ${e} is unset, as it was then.`:`The setting ${e} is back to "${t}".`}function gh({name:e,digest:t,history:n,onClose:o}){let[{isBusy:l,result:r,error:s},a]=j({}),[{desired:u,entries:d}]=j(n),h=kr(d,t),$=h.is_rolled_back,_=t===u.active,{label:g,warning:b}=_?{label:"Abort canary"}:Uu(d,t),C=s?.isTemporary?"Not confirmed; check the versions":"The host refused it";async function k(){a({isBusy:!0});try{let x={body:{version:t,expected_number:u.number,force:$},timeoutMs:fh};a({result:await Ut("POST",`${En(e)}/rollback`,x)})}catch(P){a({error:P})}gn()}let A=c`<${rt} digest=${t} />`,y=`${e}: ${g}`;return r?c`<${eo} title=${y} onClose=${o}>
      <p class="lead" role="status">
        <${_n} level="ok" /><span>Version ${A} is active.</span>
      </p>
      ${Object.entries(r.settings).map(([P,x])=>c`<p>
            <${L} value=${$h(P,x)} max=${340} />
          </p>`)}
      ${r.warnings.map(P=>c`<${ye} level="warning"><${L} value=${P} max=${600} /><//>`)}
      <p class="muted">The list of versions shows how many hosts run it.</p>
      <div class="dialog-actions"><${X} onClick=${o}>Close<//></div>
    <//>`:c`<${eo} title=${y} onClose=${o}>
    <p>
      ${_?c`Version ${A} gets all messages.`:c`Version ${A} replaces <${rt} digest=${u.active} /> on all hosts.`}
      ${u.canary&&" The canary ends."}
      ${!_&&" If it ran before, it gets the settings that it had then."}
      ${" Running calls finish first. Secrets stay the same."}
    </p>
    ${h.commit&&c`<p><${Vu} commit=${h.commit} /></p>`}
    ${b&&c`<${ye} level="warning"><${L} value=${b} max=${340} /><//>`}
    <${Ve} error=${s} title=${C} />
    ${l&&c`<p role="status">The host checks the version…</p>`}
    <${st} text=${zt("rollback",{handler:e,force:$},[Jn(t)])} />
    <div class="dialog-actions">
      <${X} onClick=${o}>${l?"Close":"Cancel"}<//>
      <${X}
        kind=${b?"primary danger":"primary"}
        isDisabled=${l||s?.status===409}
        onClick=${k}
      >
        ${g}
      <//>
    </div>
  <//>`}var _h=[{title:"Failure",kind:"main long",cell:e=>c`<${L} value=${e.detail} max=${600} />`},{title:"Times",kind:"number",cell:e=>c`<${gt} value=${e.times} />`},{title:"Last",cell:e=>c`<${lt} value=${e.at} />`}];function zu({name:e,status:t}){let n=Vt(e),o=!Il(el).tenant,l=me(o?Re("status",{tenant:n}):null),r=l.error?.status===404,s=!r&&l.data||t,a=s.handlers.find($=>$.name===e),u=!a&&(!o||r||!!l.data),d=Qt(t)&&a?[["Tenants",Z.tenants()],[n,Z.tenant(n)]]:[["Handlers",Z.handlers]],h=c`<${L} value=${e} max=${140} />`;return c`
    <${it}
      title=${u?"Unknown handler":e}
      heading=${h}
      parents=${d}
      subtitle=${a&&c`<${vh} handler=${a} />`}
    >
      ${a&&c`<a class="button" href=${Z.groups({handler:e})}>Show dead letters</a>`}
    <//>
    ${a?c`<${wh} handler=${a} status=${s} />`:u?c`<div class="card">
              <${Le} title="Unknown handler">
                This host doesn't have it, or your token can't see it.
              <//>
            </div>`:c`<${Ie} result=${l} what="the handler" />`}
  `}function vh({handler:e}){let{digest:t,compiling:n}=e;return c`
    <${As} handler=${e} />
    ${t&&c` Version <${rt} digest=${t} />`}
    ${n&&c` · compiling <${rt} digest=${n} />`}
  `}function wh({handler:e,status:t}){let{name:n,component:o,problem:l,canary_error:r,failed_requests:s}=e,a=t.subscriptions.filter(u=>Zn(u).includes(n));return c`
    ${l&&c`<${ye} level="error"><${L} value=${l} /><//>`}
    ${r&&c`<${ye} level="warning">
        <strong>The canary was rolled back:</strong> <${L} value=${r} />
      <//>`}
    ${o?c`<${ye}>
            This handler runs the file <code><${L} value=${o} /></code>, so it has no
            history. To deploy or roll back, the operator replaces that file.
          <//>`:c`<${Bu} name=${n} />`}
    ${a.length>0&&c`<${Vo} subscriptions=${a} />`}
    ${s&&c`<${bh} requests=${s} />`}
    <${ac} handler=${e} />
    <${Fu} name=${n} isShared=${t.hosts?.length>1} />
  `}function bh({requests:e}){return c`<${he} title="Failed requests and background work">
    <${He}
      label="Failed requests and background work"
      columns=${_h}
      rows=${e}
      rowKey=${t=>t.detail}
    />
  <//>`}var yh=25,Sh=10,xh=["paused","held","over-limit","undeployed"];function ju({query:e}){let t=e.get("search")??"",[n,o]=j(t);return Xe(()=>o(t),[t]),Xe(()=>{if(n===t)return;let l=setTimeout(()=>location.replace(Z.tenants(n)),Gl);return()=>clearTimeout(l)},[n,t]),c`
    <${it} title="Tenants">
      <${dn} label="Search tenants" value=${n} onInput=${o} />
    <//>
    <${kh} key=${t} search=${t.trim()} />
  `}function kh({search:e}){let t=Tr({search:e,attention:!0,limit:Sh}),n=Tr({search:e,limit:yh});return c`
    <${fi} list=${t} />
    <${he} title="All tenants">
      <${Wu} label="All tenants" list=${n} empty=${e?"No tenant matches":"No tenants"} />
    <//>
  `}function Tr(e){let[t,n]=j([]),o=e&&Re("v1/tenants",{...e,after:t.at(-1)}),l=me(o,{intervalMs:At}),{tenants:r=[],next:s}=l.data??{};return{page:l,hasAny:r.length>0||t.length>0,pager:{text:`Page ${F(t.length+1)}`,onPrevious:t.length>0&&(()=>n(t.slice(0,-1))),onNext:s&&(()=>n([...t,s]))}}}function fi({list:e}){if(!e.hasAny&&!e.page.error)return null;let t="Tenants that need attention";return c`<${he} title=${t}>
    <${Wu} label=${t} list=${e} empty="No more tenants" isUrgent />
  <//>`}function Wu({label:e,list:{page:t,pager:n},empty:o,isUrgent:l}){let s=[{title:"Tenant",kind:"main",cell:({name:u})=>c`<a href=${Z.tenant(u)}><${L} value=${u} max=${140} /></a>`},{title:"State",cell:u=>c`<${di} tenant=${u} isUrgent=${l} />`},{title:"Plan",cell:({plan:u})=>u?c`<${L} value=${u} />`:"\u2013"},{title:"Backlog",kind:"number",cell:u=>c`<${gt} value=${u.backlog} />`}];return c`
    <${Ie} result=${t} what="the tenants">${({tenants:u})=>u.length>0?c`<${He} label=${e} columns=${s} rows=${u} rowKey=${d=>d.name} />`:c`<${Le} title=${o} />`}<//>
    <${to} label=${e.toLowerCase()} ...${n} />
  `}function di({tenant:e,isUrgent:t}){let[n,o]=Th(e,t);return c`<${St} level=${n}>${o}<//>`}function Th({state:e,condition:t,is_paused:n,problems:o,waits_for:l},r){return e!=="active"?["warning",e]:o>0?["error","has a problem"]:t?[xh.includes(t)?"warning":"error",t]:n?["warning","paused"]:l?["warning",`waits for ${l.replace("-"," ")}`]:r?["warning","messages wait"]:["info","active"]}var Cr=5,Ch=25,Eh=[{title:"Host",kind:"main",cell:e=>c`<${L} value=${e.name} />`},{title:"State",cell:e=>c`<${Hh} host=${e} />`},{title:"Version",cell:e=>c`<${L} value=${e.version} />`},{title:"Configuration",cell:e=>c`<${rt} digest=${e.configuration_digest} />`},{title:"Problems",kind:"long",cell:e=>c`<${Fh} host=${e} />`}];function Gu({status:e,summary:t}){let{subscriptions:n,workers:o,hosts:l=[]}=e.data,r=ai([]),s=me("status?attention=true",{intervalMs:At}),a=tc(t.data),u=nc(n),d=Qt(e.data),h=Tr(d?{attention:!0,limit:Cr}:null),$=s.data?.attention??[],_=Math.max(1,l.filter(k=>!k.is_silent).length),g=n.filter(k=>!Ao(k.handler)),b=cn(g.map(k=>k.messages_per_second)),C=c`<span class="muted">${Pe(_,"host")} · ${Vl(b)}</span>`;return c`
    <${Mh}
      total=${$.length}
      level=${$[0]?.level}
      hasUrgentTenants=${h.hasAny}
      sources=${[e,t,s,...d?[h.page]:[]]}
      isCertain=${a.length===0&&u.length===0}
    />
    ${$.length===0&&a.length>0&&c`<${Ph} names=${a} />`}
    ${o?.warnings.map(k=>c`<${Lh} text=${k} />`)}
    ${$.length>0&&c`<${pi} items=${Ea($,e.data)} />`}
    <${fi} list=${h} />
    <${he} title="Last hour" tools=${C}>
      <${Ie} result=${r} what="the last hour">
        ${({start:k,total:A})=>c`<${Ou} start=${k} series=${A} />`}
      <//>
    <//>
    <${Vo} subscriptions=${jl(e.data)} />
    ${u.length>0&&c`<${Rh} warnings=${u} />`}
    ${l.length>1&&c`<${Ih} hosts=${l} />`}
  `}function Mh({total:e,level:t,hasUrgentTenants:n,sources:o,isCertain:l}){ql();let r=Ah(e,t,n,o,l);return rl(e>0?`(${F(e)}) Overview`:"Overview"),c`<div class="headline ${r.level}" aria-live="polite">
    <${_n} level=${r.level} />
    <h1 tabindex="-1">${r.text}</h1>
  </div>`}function Ah(e,t,n,o,l){return e>0?{level:t,text:`${Pe(e,"thing needs","things need")} attention`}:n?{level:"warning",text:"Some tenants need attention"}:o.every(Aa)?{level:"ok",text:l?"Everything is all right":"No known problems"}:{level:"unknown",text:o.some(s=>s.error)?"The current state is unknown":"Checking\u2026"}}function Ph({names:e}){return c`<p class="muted">
    <${L} value=${e.join(", ")} max=${140} /> didn't report a number of dead letters.
    ${" "}<a href=${Z.groups()}>A scan finds any that the host doesn't know.</a>
  </p>`}function Lh({text:e}){return c`<p><${L} value=${yt(e)} max=${300} />.</p>`}function pi({items:e}){let[t,n]=j(Cr),o=e.length-t;return c`<section class="card" aria-label="Needs attention">
    <ul class="rows">
      ${e.slice(0,t).map(l=>c`<${Nh} key=${Dh(l)} item=${l} />`)}
    </ul>
    ${o>0&&c`<div class="pager">
        <span class="grow muted">and ${F(o)} more</span>
        <${X} kind="small" onClick=${()=>n(t+Ch)}>Show more<//>
      </div>`}
  </section>`}function Dh({kind:e,subject:t}){return`${e} ${t}`}function Nh({item:e}){let{level:t,subject:n,text:o,detail:l}=e;return c`<li>
    <${_n} level=${t} />
    <p class="grow">
      <strong><${L} value=${n} max=${140} /></strong> ${o}
      ${l&&c`: <span class="muted"><${L} value=${l} max=${300} /></span>`}
    </p>
    <${Oh} item=${e} />
  </li>`}function Oh({item:{kind:e,subscription:t,handler:n,group:o,command:l}}){let r=(s,a)=>c`<a class="button small" href=${s}>${a}</a>`;return e==="paused"?c`<${ci} subscription=${{name:t,condition:e}} />`:e==="dead-letters"?r(o?Z.list({group:o}):Z.groups({handler:n}),"Show dead letters"):l.length>0?c`<${st} text=${Fa(l)} />`:n&&!Ao(n)?r(Z.handler(n),"Show handler"):c`<${st} text=${zt("status",{subscription:t})} />`}function Rh({warnings:e}){let{rows:t,pager:n}=xt(e,"warnings"),o=l=>c`<li key=${l}>
      <${_n} level="warning" />
      <p class="grow"><${L} value=${l} max=${1e3} /></p>
    </li>`;return c`<${he} title="Warnings about queues">
    <ul class="rows">
      ${t.map(o)}
    </ul>
    ${n}
  <//>`}function Ih({hosts:e}){let{rows:t,pager:n}=xt(e,"hosts");return c`<${he} title="Hosts">
    <${He} label="Hosts" columns=${Eh} rows=${t} rowKey=${l=>e.indexOf(l)} />
    ${n}
  <//>`}function Hh({host:e}){return e.is_silent?c`<${St} level="error">silent for ${Qn(e.last_seen_seconds)}<//>`:c`<${St} level="ok">running<//>
    ${e.is_this_host&&c` <span class="muted">this host</span>`}`}function Fh({host:{problems:e}}){if(e.length===0)return c`<span class="muted">none</span>`;let t=({text:o})=>c`<p><${L} value=${o} max=${300} /></p>`,n=e.length-Cr;return c`
    ${e.slice(0,Cr).map(t)}
    ${n>0&&c`<p class="muted">and ${F(n)} more</p>`}
  `}var qu="The host doesn't accept this token.";function Yu({reason:e}){let[t,n]=j({}),o=t.problem??e;async function l(r){r.preventDefault();let s=r.target.elements.token.value.trim();if(!/^[ -~]+$/.test(s))return n({problem:qu});n({isBusy:!0});try{await Ut("GET","v1/caller",{token:s}),Fl(s)}catch(a){n({problem:a.status===401?qu:a.message})}}return c`<${Ku} title="Sign in">
    <${Ve} error=${o&&{message:o}} />
    <p>Run this command to sign in:</p>
    <${st} text="pumphouse ui" />
    <form onSubmit=${l}>
      <p>Or paste a token. Only this tab keeps it.</p>
      <label class="field">
        Token
        <input name="token" type="password" autocomplete="off" required />
      </label>
      <${X} type="submit" kind="primary" isDisabled=${t.isBusy}>Sign in<//>
    </form>
  <//>`}function mi({error:e}){return c`<${Ku} title="Connecting…" kind=${e?"":"loading"}>
    ${e&&c`<${Ve} error=${e} />
      <p>The page keeps trying.</p>
      <${X} onClick=${()=>Yn()}>Sign out<//>`}
  <//>`}function Ku({title:e,kind:t="",children:n}){return rl(e),c`<main class="panel ${t}">
    <span class="brand"><img src="ui/icon.svg" alt="" width="28" height="28" />Pumphouse</span>
    <div class="card">
      <h1 tabindex="-1">${e}</h1>
      ${n}
    </div>
  </main>`}function Ju({name:e}){let t={intervalMs:At},n=me(ct`v1/tenants/${e}`,t),o=Re("status",{tenant:e,attention:!0}),l=me(o,t),r=n.error?.status===404;return c`
    <${it}
      title=${r?"Unknown tenant":e}
      heading=${c`<${L} value=${e} max=${140} />`}
      parents=${[["Tenants",Z.tenants()]]}
      subtitle=${n.data&&!r&&c`<${Bh} tenant=${n.data} />`}
    />
    ${r?c`<div class="card">
            <${Le} title="Unknown tenant">
              This host doesn't have it, or your token can't see it.
            <//>
          </div>`:c`<${Ie} result=${l} what="the tenant">
            ${s=>c`<${Uh} ...${s} />`}
          <//>`}
  `}function Bh({tenant:e}){let{plan:t,backlog:n}=e;return c`
    <${di} tenant=${e} />
    ${t&&c` Plan <${L} value=${t} /> · ${Pe(n,"message")} in its backlog`}
  `}function Uh({attention:e,subscriptions:t,handlers:n}){let{rows:o,pager:l}=xt(n,"handlers");return c`
    ${e.length>0&&c`<${pi} items=${e} />`}
    <${Vo} subscriptions=${t} />
    ${o.length>0&&c`<${he} title="Handlers"><${Ms} rows=${o} />${l}<//>`}
  `}var Vh="This link has expired or was already used. Run the command again.";function zh(){let{token:e,reason:t}=_a();return jh()?c`<${mi} />`:e?c`<${Wh} key=${e} />`:c`<${Yu} reason=${t} />`}function jh(){let[e,t]=j(hs);return ot(()=>{addEventListener("hashchange",()=>{let n=hs();n!==null&&t(n)})},[]),ot(()=>{if(e===null)return;let n=o=>o.status===401?Vh:`Can't sign in: ${o.message}`;Ut("POST","v1/sign-in",{body:{code:e},token:null}).then(({token:o})=>Fl(o),o=>{tl()||Yn(n(o))}).finally(()=>t(null))},[e]),e!==null}function Wh(){let e=me("v1/caller",{intervalMs:null}),t=me("status"),n=me("v1/dead-letters/summary",{intervalMs:At}),o=Pa(),l=!!(e.data&&t.data);return Gh(o.path),l?c`<${el.Provider} value=${e.data}>
    <${qh}
      caller=${e.data}
      section=${o.segments[0]}
      total=${n.data?.total}
      hasTenants=${Qt(t.data)}
    />
    <main class=${t.error?"stale":""}>
      ${t.error&&c`<${Yh} status=${t} />`}
      <${Kh} key=${o.path} route=${o} status=${t} summary=${n} />
    </main>
  <//>`:c`<${mi} error=${e.error??t.error} />`}function Gh(e){let t=ht(e);Xe(()=>{t.current!==e&&(t.current=e,scrollTo(0,0),Kn())},[e])}function qh({caller:e,section:t,total:n,hasTenants:o}){let l=s=>t===s?"page":void 0,r=s=>{s.preventDefault(),Kn()};return c`<header>
    <a class="skip button" href=${location.hash||Z.overview} onClick=${r}>
      Skip to content
    </a>
    <span class="brand"><img src="ui/icon.svg" alt="" width="22" height="22" />Pumphouse</span>
    <nav aria-label="Main">
      <a href=${Z.overview} aria-current=${l(void 0)}>Overview</a>
      <a href=${Z.groups()} aria-current=${l("dead-letters")}>
        Dead letters ${n>0&&c`<span class="counter">${F(n)}</span>`}
      </a>
      <a href=${Z.handlers} aria-current=${l("handlers")}>Handlers</a>
      ${o&&c`<a href=${Z.tenants()} aria-current=${l("tenants")}>Tenants</a>`}
    </nav>
    <span class="caller"><${L} value=${e.name} />${e.tenant&&` \xB7 ${e.role}`}</span>
    <${X} kind="quiet small" onClick=${()=>Yn()}>Sign out<//>
  </header>`}function Yh({status:{error:e,updatedAt:t}}){ql();let n=Qn((Date.now()-t)/1e3);return c`<div class="banner">
    <${ye} level="warning">
      <span role="alert">
        <strong>Connection lost:</strong> <${L} value=${e.message} />.
      </span>
      ${` The data is ${n} old. The page keeps trying.`}
    <//>
  </div>`}function Kh({route:e,status:t,summary:n}){let[o]=ma(s=>console.error(s)),[l,...r]=e.segments;return o?c`<${it} title="This view has failed" />
      <${Ve}
        error=${o}
        title="Reload the page, or use the commands. The error was"
      />`:l?l==="dead-letters"&&r.length<=1?c`<${ec} page=${r[0]} query=${e.query} status=${t.data} />`:l==="handlers"&&r.length===0?c`<${sc} status=${t.data} />`:l==="handlers"?c`<${zu} name=${r.join("/")} status=${t.data} />`:l==="tenants"&&r.length===0?c`<${ju} query=${e.query} />`:l==="tenants"&&r.length===1?c`<${Ju} name=${r[0]} />`:c`<${it} title="Page not found" />
    <p><a href=${Z.overview}>Go to the overview</a></p>`:c`<${Gu} status=${t} summary=${n} />`}va();oa(c`<${zh} />`,document.getElementById("app"));
